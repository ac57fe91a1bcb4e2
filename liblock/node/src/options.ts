import type { ConnectionOptions } from "node:tls";
import { RinglockError } from "./error.js";
import type { ClientEvent } from "./events.js";

export interface ClientOptions {
  /**
   * The URLs to try, in order. Each address of a host name counts as a server. The default is the
   * comma-separated RINGLOCK_URL.
   */
  servers?: string[];
  /** Identifies the caller. The default is RINGLOCK_TOKEN. */
  token?: string;
  /**
   * A private authority (`ca`), or a client certificate (`cert` and `key`). A function or a
   * `secureContext` cannot be passed to a thread, so the event loop then renews the session.
   * Without `ca` or a `secureContext`, the client trusts exactly RINGLOCK_CA, if that is set.
   */
  tls?: ConnectionOptions;
  /** Separates the names of applications. The default is "default". */
  lockspace?: string;
  /** How long a call keeps trying while no server works. The default is 10,000. */
  outageTimeoutMs?: number;
  /**
   * The lease of the session. Calls fail with the code "unsupported" if it is not available. The
   * default is 15,000, or the cluster's limit if that is lower.
   */
  leaseMs?: number;
  /** Names the session in `lockctl show`. The default has the host, the program and its pid. */
  label?: string;
  /** Reports failed renewals and changes of server. */
  onEvent?: (event: ClientEvent) => unknown;
}

/** JavaScript would ignore an unknown option, and the program would silently get a longer lease. */
export function refuseRemovedOptions(options: ClientOptions): void {
  if ("streams" in options && options.streams !== undefined)
    throw new RinglockError(
      "invalid",
      "the option streams no longer exists, because all locks belong to a session; remove it, " +
        "and set leaseMs to 2000 if a dead client's locks must be free as quickly as before",
    );
}

export interface WaitOptions {
  /** Limits the time in the queue. The error's code is then "timeout", or "busy" for a limit of 0. */
  waitMs?: number;
  /** Ends the wait. It has no effect on a granted lock. */
  signal?: AbortSignal;
}

export interface HoldOptions {
  /**
   * The lock is lost this long after the program has received it, with the reason "max_hold". The
   * client releases it a margin later, even if the event loop is blocked, provided that a thread
   * renews the session.
   */
  maxHoldMs?: number;
}

export interface LockSetOptions extends WaitOptions, HoldOptions {
  /** Other shared holders may have the lock at the same time. */
  shared?: boolean;
}

export interface LockOptions extends LockSetOptions {
  /** Makes the name a semaphore with this many slots, and takes one of them. */
  slots?: number;
  /** Makes the lock's `wanted` signal abort when another request has to wait for it. */
  notify?: boolean;
}

export interface BarrierOptions {
  /** Up to 256 bytes for the other participants. */
  value?: string;
  /**
   * After this time the call withdraws and fails with the code "timeout", and the others go on
   * waiting. If the withdrawal comes too late, the call passes with them.
   */
  waitMs?: number;
  /** Ends the wait, which breaks the barrier for the others. */
  signal?: AbortSignal;
}
