export { Client } from "./client.js";
export type { Leader, LockOptions, OnceResult, WaitOptions, Work } from "./client.js";
export { RinglockError } from "./error.js";
export type { Lock } from "./lock.js";
export type { ClientOptions } from "./servers.js";
