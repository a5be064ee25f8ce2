// A way to a node that can fail: it passes requests on, loses their answers, or is closed.
import { once } from "node:events";
import { createServer, request } from "node:http";
import { buffer } from "node:stream/consumers";

export async function relay(story, target) {
  const way = {
    /** So many answers are lost from now on, after the node has given them. */
    losing: 0,
    /** Answers as a proxy that has no node. */
    isDown: false,
    /** Return "hold" to leave a request without a response, a reason to reject the request, or a response: `status`, `headers` and `body`. */
    intercept: (_request) => undefined,
    /** Every request so far: `method`, `url`, `headers`, `body`, `isOpen`, the client's `port`, and the node's `status`. */
    log: [],
    requests: 0,
    /** Answers that have begun, and were given time to arrive. */
    streams: 0,
    breakStreams: () => server.closeAllConnections(),
  };
  const server = createServer(async (asked, answer) => {
    const port = asked.socket.remotePort;
    const body = await buffer(asked).catch(() => undefined);
    if (!body) return;
    const entry = { method: asked.method, url: asked.url, headers: asked.headers, body: String(body), port, isOpen: true };
    answer.on("close", () => (entry.isOpen = false));
    way.requests = way.log.push(entry);
    const reason = await way.intercept(entry);
    if (reason === "hold") return;
    if (reason?.body !== undefined) return answer.writeHead(reason.status ?? 200, reason.headers).end(reason.body);
    if (reason) return answer.writeHead(503).end(JSON.stringify({ reason, detail: "injected by the relay" }));
    if (way.isDown) return answer.writeHead(502).end("no upstream");
    // Without this header, Node.js sends `close`, and the node's response would close the client's connection too.
    const headers = { connection: "keep-alive", ...asked.headers };
    const passed = request(target + asked.url, { method: asked.method, headers, agent: false }, (given) => {
      entry.status = given.statusCode;
      if (way.losing > 0) {
        way.losing--;
        return answer.destroy();
      }
      answer.writeHead(given.statusCode, given.headers).flushHeaders();
      setTimeout(() => way.streams++, 200);
      given.pipe(answer);
    });
    answer.on("close", () => passed.destroy());
    passed.on("error", () => answer.destroy()).end(body);
  });
  // Closing an idle connection could race with a request, and add a retry.
  server.keepAliveTimeout = 0;
  await once(server.listen(0, "127.0.0.1"), "listening");
  story.after(() => server.close().closeAllConnections());
  return Object.assign(way, { address: `http://127.0.0.1:${server.address().port}` });
}
