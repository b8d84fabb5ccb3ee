import { MpregError } from "../../../clients/js/mpreg.mjs";

// javascript_prime reports whether n is a prime, and takes its time for that.
export function javascript_prime(n) {
  if (!(n > 1)) throw new MpregError(2001, `${n} is too small`);
  for (let i = 2; i * i <= n; i++) if (n % i === 0) return false;
  return true;
}

export function javascript_forever() { for (;;); }
