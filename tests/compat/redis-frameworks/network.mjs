// Proxies between regions. A partition discards their traffic without closing connections.
import { once } from "node:events";
import { connect, createServer } from "node:net";

export class Network {
  #isPartitioned = false;
  /** @type {Set<import("node:net").Socket>} */
  #sockets = new Set();

  /** Returns the address of a new proxy for `server`. */
  through = async (/** @type {string} */ server) => {
    const proxy = createServer((near) => {
      const far = connect(Number(new URL(server).port), "127.0.0.1");
      for (const [from, to] of [[near, far], [far, near]]) {
        this.#sockets.add(from.unref());
        from.setNoDelay().on("error", () => {}).on("data", (bytes) => this.#isPartitioned || to.write(bytes));
        from.on("close", () => {
          this.#sockets.delete(from);
          if (!this.#isPartitioned) to.end();
        });
      }
    });
    await once(proxy.unref().listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${proxy.address().port}`;
  };

  partition() {
    this.#isPartitioned = true;
  }

  heal() {
    for (const socket of this.#sockets) socket.destroy();
    this.#isPartitioned = false;
  }
}
