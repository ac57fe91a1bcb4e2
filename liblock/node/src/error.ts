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

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof RinglockError && error.code === code;
}

/** Whether another attempt would fail in the same way. */
export function isRefusal(error: unknown): boolean {
  return error instanceof RinglockError && error.code !== "unavailable" && error.code !== "gone";
}
