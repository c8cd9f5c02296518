export { applyOnce, mysql, postgres, sqlite } from "./apply-once.mjs";
export { once } from "./once.mjs";
export { RejectedKeyError } from "./protocol.mjs";
