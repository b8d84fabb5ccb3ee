// javascript_prime reports whether n is a prime, and takes its time for that.
export function javascript_prime(n) {
  if (!(n > 1)) throw Object.assign(new Error(`${n} is too small`), { code: 2001 });
  for (let i = 2; i * i <= n; i++) if (n % i === 0) return false;
  return true;
}

export function javascript_forever() { for (;;); }
