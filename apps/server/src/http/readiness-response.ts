export interface Readiness {
  readonly status: 'ready' | 'not ready'
  readonly reasons?: readonly string[]
}

/** The body of `/readyz`. Paths, addresses and keys stand after the first colon of a reason, and only a trusted caller gets them. */
export function readiness(reasons: readonly string[], isTrusted: boolean): Readiness {
  if (reasons.length === 0) return { status: 'ready' }
  return { status: 'not ready', reasons: isTrusted ? reasons : reasons.map((reason) => reason.split(':')[0]!) }
}
