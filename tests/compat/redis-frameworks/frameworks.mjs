// The frameworks under test. A driver that is not a queue takes the URLs of three nodes, and makes its own assertions.

/**
 * @typedef {object} Queue
 * @property {boolean} [reservesAtomically] The framework retries a job soon, wherever its worker was interrupted. Otherwise a partition
 *   starts while the workers are inside jobs, because the framework drops or fails a job that it has popped but not yet registered.
 * @property {boolean} [recoversLate] Reserved jobs return after a longer time than a test can wait.
 * @property {boolean} [needsSupervisor] A worker exits after a connection error.
 */
/** @typedef {{ name: string, command: string[], installed: string, queue?: Queue }} Framework */

const node = (/** @type {string} */ file) => ({ command: [process.execPath, `drivers/${file}`], installed: "node_modules" });
const python = (/** @type {string} */ file) => ({ command: [".venv/bin/python", `drivers/${file}`], installed: ".venv/bin/python" });
const java = (/** @type {string} */ name) => ({
  command: ["java", "-XX:TieredStopAtLevel=1", "-cp", "node_modules/.java:node_modules/.java/*", name],
  installed: `node_modules/.java/${name}.class`,
});

/** @type {Record<string, Framework>} */
export const FRAMEWORKS = {
  celery: { name: "Celery", ...python("celery_jobs.py"), queue: { recoversLate: true } },
  rq: { name: "RQ", ...python("rq_jobs.py"), queue: { needsSupervisor: true } },
  bullmq: { name: "BullMQ", ...node("bullmq.mjs"), queue: { reservesAtomically: true } },
  asynq: { name: "asynq", command: ["node_modules/.bin/asynq"], installed: "node_modules/.bin/asynq", queue: { reservesAtomically: true } },
  "socket.io": { name: "Socket.IO", ...node("socket-io.mjs") },
  django: { name: "Django sessions", ...python("django_sessions.py") },
  spring: { name: "Spring Session", ...java("SpringSessions") },
  redisson: { name: "Redisson", ...java("RedissonObjects") },
};
