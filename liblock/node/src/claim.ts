import { RinglockError } from "./error.js";

const MAX_SLOTS = 65535;
const MAX_MINIMUM_HOLD_MS = 24 * 60 * 60 * 1000;
export const MAX_LABEL_BYTES = 64;

/** What the program asks for, whether a session or a stream carries the request. */
export type Claim = { name: string; lockspace: string } & (
  | { kind: "lock"; mode?: "shared"; slots?: number; notify?: true }
  | { kind: "once"; atLeastMs: number }
  | { kind: "campaign"; value: string }
);

/** Refuses what would spoil a whole batch or change its meaning in JSON. Servers check the rest. */
export function checkClaim(claim: Claim): void {
  checkText("name", claim.name, 255);
  checkText("lockspace", claim.lockspace, 64);
  if (claim.kind === "campaign") checkText("value", claim.value, MAX_LABEL_BYTES);
  if (claim.kind === "once") checkNumber("atLeastMs", claim.atLeastMs, 0, MAX_MINIMUM_HOLD_MS);
  if (claim.kind === "lock" && claim.slots !== undefined) {
    checkNumber("slots", claim.slots, 1, MAX_SLOTS);
    if (claim.mode) throw new RinglockError("invalid", "use either shared or slots, but not both");
  }
}

export function checkNumber(key: string, value: number, least: number, most: number): void {
  if (!Number.isInteger(value) || value < least || value > most)
    throw new RinglockError("invalid", `${key} must be a whole number from ${least} to ${most}`);
}

function checkText(key: string, text: string, most: number): void {
  if (typeof text !== "string" || !text || Buffer.byteLength(text) > most || /\p{Cs}/u.test(text))
    throw new RinglockError("invalid", `${key} must be 1 to ${most} bytes of UTF-8`);
}
