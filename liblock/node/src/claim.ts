import { RinglockError } from "./error.js";

const MAX_SLOTS = 65535;
const MAX_MINIMUM_HOLD_MS = 24 * 60 * 60 * 1000;
const MAX_PARTIES = 4096;
const MAX_VALUE_BYTES = 256;
export const MAX_LABEL_BYTES = 64;

export interface Name {
  name: string;
  lockspace: string;
}

/** What the program asks for. */
export type Claim = Name & { maxHoldMs?: number } & (
    | { kind: "lock"; mode?: "shared"; slots?: number; notify?: true }
    | { kind: "once"; atLeastMs: number }
    | { kind: "campaign"; value: string }
  );

export interface Arrival extends Name {
  parties: number;
  value?: string;
}

/** Refuses what would spoil a whole batch or change its meaning in JSON. Servers check the rest. */
export function checkClaim(claim: Claim): void {
  checkName(claim);
  const { maxHoldMs = 1 } = claim;
  if (typeof maxHoldMs !== "number" || !(maxHoldMs > 0))
    throw new RinglockError("invalid", "maxHoldMs must be a positive number");
  if (claim.kind === "campaign") checkText("value", claim.value, MAX_LABEL_BYTES);
  if (claim.kind === "once") checkNumber("atLeastMs", claim.atLeastMs, 0, MAX_MINIMUM_HOLD_MS);
  if (claim.kind === "lock" && claim.slots !== undefined) {
    checkNumber("slots", claim.slots, 1, MAX_SLOTS);
    if (claim.mode) throw new RinglockError("invalid", "use either shared or slots, but not both");
  }
}

export function checkArrival(arrival: Arrival): void {
  const { parties, value = "" } = arrival;
  checkName(arrival);
  checkNumber("parties", parties, 1, MAX_PARTIES);
  if (
    typeof value !== "string" ||
    Buffer.byteLength(value) > MAX_VALUE_BYTES ||
    !value.isWellFormed()
  )
    throw new RinglockError("invalid", `value must be at most ${MAX_VALUE_BYTES} bytes of UTF-8`);
}

export function checkName({ name, lockspace }: Name): void {
  checkText("name", name, 255);
  checkText("lockspace", lockspace, 64);
}

export function keyOf({ name, lockspace }: Name): string {
  return JSON.stringify([lockspace, name]);
}

export function checkWait(waitMs: number): void {
  if (typeof waitMs !== "number" || !(waitMs >= 0))
    throw new RinglockError("invalid", "waitMs must be a number, and not negative");
}

export function checkNumber(key: string, value: number, least: number, most: number): void {
  if (!Number.isInteger(value) || value < least || value > most)
    throw new RinglockError("invalid", `${key} must be a whole number from ${least} to ${most}`);
}

function checkText(key: string, text: string, most: number): void {
  if (
    typeof text !== "string" ||
    !text ||
    Buffer.byteLength(text) > most ||
    /[\p{Cs}\p{Cc}]/u.test(text)
  )
    throw new RinglockError(
      "invalid",
      `${key} must be 1 to ${most} bytes of UTF-8 without control characters`,
    );
}
