const BRAND = Symbol.for("ringlock.error");

/** A refusal or a failure. */
export class RinglockError extends Error {
  override name = "RinglockError";

  constructor(
    /** "lost", or an error code of the HTTP API such as "busy", "timeout" or "unavailable". */
    readonly code: string,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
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
    super(`the certificate cannot be verified (${cause.message}); check tls.ca`, { cause });
  }
}

export function hasCode(error: unknown, ...codes: string[]): boolean {
  return error instanceof RinglockError && codes.includes(error.code);
}

/** Whether another attempt would fail in the same way. */
export function isRefusal(error: unknown): boolean {
  return error instanceof RinglockError && !hasCode(error, "unavailable", "gone", "limit");
}

export function isNotFound(error: unknown): boolean {
  return hasCode(error, "not_found") || (error instanceof ForeignResponse && error.status === 404);
}

// Under Jest, the errors of Node.js itself are not instances of the global Error.
export function messageOf(error: unknown): string {
  const { message, code } = Object(error);
  return message || code || String(error);
}
