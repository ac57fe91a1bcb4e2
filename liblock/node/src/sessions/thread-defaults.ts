// Node.js keeps these settings for each thread. Renewals need those of the program's own thread.
import dns from "node:dns";
import tls from "node:tls";
import { isDeepStrictEqual } from "node:util";

export interface ThreadDefaults {
  dnsOrder: ReturnType<typeof dns.getDefaultResultOrder>;
  certificates?: string[];
  rejectUnauthorized?: string;
}

export function readThreadDefaults(usesTls: boolean): ThreadDefaults {
  return {
    dnsOrder: dns.getDefaultResultOrder(),
    certificates: usesTls ? tls.getCACertificates() : undefined,
    rejectUnauthorized: process.env.NODE_TLS_REJECT_UNAUTHORIZED,
  };
}

export function applyThreadDefaults({
  dnsOrder,
  certificates,
  rejectUnauthorized,
}: ThreadDefaults): void {
  dns.setDefaultResultOrder(dnsOrder);
  // The initial list omits OpenSSL's own store, so an unchanged list must not replace that store.
  if (certificates && !isDeepStrictEqual(certificates, tls.getCACertificates()))
    tls.setDefaultCACertificates(certificates);
  process.env.NODE_TLS_REJECT_UNAUTHORIZED = rejectUnauthorized ?? "1";
}
