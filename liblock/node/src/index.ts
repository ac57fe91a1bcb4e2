export { Client } from "./client.js";
export type { BarrierResult, Leader, OnceResult, Work } from "./client.js";
export { RinglockError } from "./error.js";
export type { LossReason } from "./error.js";
export type { ClientEvent } from "./events.js";
export type { Lock } from "./lock.js";
export type { BarrierOptions, ClientOptions, LockOptions, WaitOptions } from "./options.js";
