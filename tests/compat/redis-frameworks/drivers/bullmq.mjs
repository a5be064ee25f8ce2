// BullMQ's queue driver. See ../queues.mjs for the arguments.
import assert from "node:assert/strict";

import { Queue, QueueEvents, Worker } from "bullmq";

const [mode, url, ...rest] = process.argv.slice(2);
const options = { connection: { url } };

if (mode === "work") {
  new Worker("jobs", async (job) => (await fetch(`${process.env.REPORT_URL}/${job.data.number}`)).json(), options).on("error", console.error);
} else {
  const queue = new Queue("jobs", options).setMaxListeners(0);
  const events = new QueueEvents("jobs", options).setMaxListeners(0);
  await events.waitUntilReady();
  const [numbers, jobs] = [rest.map(Number), /** @type {import("bullmq").Job[]} */ ([])];
  for (const number of numbers) {
    jobs.push(await queue.add("report", { number }, [{ delay: 100 }, { priority: 1 }][number % 10]));
    console.log(`queued ${number}`);
  }
  if (mode === "call") assert.deepEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events))), numbers);
  await Promise.all([events.close(), queue.close()]);
}
