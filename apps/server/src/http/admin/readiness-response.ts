export interface Readiness {
  readonly status: 'ready' | 'not ready'
  readonly reasons?: readonly string[]
}

/**
 * Builds the body of `/readyz`. For an untrusted caller, each reason is cut at its first colon, because the rest may
 * contain paths, addresses or keys.
 */
export function readiness(reasons: readonly string[], isTrusted: boolean): Readiness {
  if (reasons.length === 0) return { status: 'ready' }
  return { status: 'not ready', reasons: isTrusted ? reasons : reasons.map((reason) => reason.split(':')[0]!) }
}
