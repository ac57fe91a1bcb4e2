const BRAND = Symbol.for("ringlock.error");

/**
 * Why a lock was lost. A later version may add other reasons.
 *
 * - `revoked`: an administrator has revoked it.
 * - `expired`: the cluster no longer has it.
 * - `refused`: the servers did not accept the client's credentials until the deadline.
 * - `unreachable`: no server renewed it in time.
 * - `paused`: the program did not run, so it could not renew it.
 * - `max_hold`: the program has had it for `maxHoldMs`.
 */
export type LossReason = "revoked" | "expired" | "refused" | "unreachable" | "paused" | "max_hold";

/** A refusal or a failure. */
export class RinglockError extends Error {
  override name = "RinglockError";
  /** With the code "lost", this says why. `cause` is then the last error of a renewal. */
  declare readonly reason?: LossReason;

  constructor(
    /** "lost", "closed", or an error code of the HTTP API such as "busy", "timeout" or "unavailable". */
    readonly code: string,
    message: string,
    options?: ErrorOptions & { reason?: LossReason },
  ) {
    super(message, options);
    if (options?.reason) this.reason = options.reason;
  }
}

// A program that uses both `import` and `require` has two copies of the class.
Object.defineProperty(RinglockError.prototype, BRAND, { value: true });
Object.defineProperty(RinglockError, Symbol.hasInstance, {
  value(this: unknown, error: unknown): boolean {
    if (this === RinglockError) return BRAND in Object(error);
    return Function.prototype[Symbol.hasInstance].call(this, error);
  },
});

/** A response that is neither a result nor an error of the lock API. */
export class ForeignResponse extends Error {
  constructor(readonly status: number) {
    super(`the status ${status} did not come from the lock API; check the URL and any proxy`);
  }
}

export class UntrustedCertificate extends Error {
  constructor(cause: Error) {
    super(`the certificate cannot be verified (${cause.message}); ${adviceFor(cause)}`, { cause });
  }
}

function adviceFor(failure: Error): string {
  const { code } = Object(failure);
  if (code === "CERT_HAS_EXPIRED" || code === "CERT_NOT_YET_VALID")
    return "it is not valid at this time, so check the clocks and the server's certificate";
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID")
    return (
      "it is for another host name, so put a name or an address from the certificate into " +
      "RINGLOCK_URL, as `lockctl callers add NAME` does"
    );
  return (
    "its authority is unknown, so set RINGLOCK_CA as `lockctl callers add NAME` prints it, " +
    "or set tls.ca to the output of `lockctl callers authority`"
  );
}

export function hasCode(error: unknown, ...codes: string[]): boolean {
  return error instanceof RinglockError && codes.includes(error.code);
}

/** Whether the other servers would refuse too. They may have other callers, or another version. */
export function isFinal(error: unknown): boolean {
  const dependsOnServer = ["unavailable", "gone", "limit", "unauthorized", "unsupported"];
  return error instanceof RinglockError && !dependsOnServer.includes(error.code);
}

/** Describes a loss. The last argument is the message of the last error of a renewal. */
export function lossError(reason: LossReason, lastError?: string): RinglockError {
  const advice = `the lock may be lost (${reason}); stop the work that needs it`;
  if (lastError === undefined) return new RinglockError("lost", advice, { reason });
  const cause = new Error(lastError);
  return new RinglockError("lost", `${advice}; ${lastError}`, { reason, cause });
}

export function lostArrivalError(): RinglockError {
  return new RinglockError(
    "unavailable",
    "the arrival is not repeated, because it may have been counted before the session was lost",
  );
}

/** Explains a refusal that a server of version 0.11.0 or later gives only at a wrong URL. */
export function unknownRequestError(cause: string): RinglockError {
  return new RinglockError(
    "unsupported",
    `the server does not know the request (${cause}); ` +
      "check the URL, or update lockd-web if it is older than version 0.11.0",
  );
}

/** Converts an error of the lock API. */
export function errorFrom(code: string, message: string, reason?: string): RinglockError {
  if (code === "not_found") return unknownRequestError(message);
  if (code === "unauthorized")
    message +=
      "; RINGLOCK_TOKEN or the option token is missing, wrong or removed: `lockctl callers list` " +
      "lists the callers, and `lockctl callers add NAME` prints a new environment";
  return new RinglockError(code, message, reason === "revoked" ? { reason } : undefined);
}

// Under Jest, the errors of Node.js itself are not instances of the global Error.
export function messageOf(error: unknown): string {
  const { message, code } = Object(error);
  return message || code || String(error);
}
