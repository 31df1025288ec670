import { builtCommit, commitNamed } from '@caskade/server/processes'

/** The releases whose data every later program must open, oldest first, with their highest protocol. The first has no cluster. */
export const releases = [
  { version: '0.0.1', commit: 'e52a946', protocol: undefined },
  { version: '0.0.2', commit: '8381557', protocol: 5 },
  { version: '0.1.0', commit: '62fa0fa2', protocol: 6 },
  { version: '0.2.0', commit: 'e2f16eff', protocol: 7 },
  { version: '0.3.0', commit: '5cd73eea', protocol: 8 },
  { version: '0.4.0', commit: '78dd70a2', protocol: 9 },
  { version: '0.5.0', commit: '142fc620', protocol: 10 },
  { version: '0.6.0', commit: '03ca02af', protocol: 11 },
] as const

export type Release = (typeof releases)[number]['commit']

/** Why this checkout cannot build the release. `undefined`: it can. */
export function whyNotBuildable(release: Release): string | undefined {
  if (commitNamed(release) !== undefined) return undefined
  return `commit ${release} is not in the git history of this checkout: in a shallow clone, run "git fetch --unshallow"`
}

/** Builds a release once, and returns the directory of its server package. */
export async function builtRelease(release: Release): Promise<string> {
  const reason = whyNotBuildable(release)
  if (reason !== undefined) throw new Error(reason)
  return builtCommit(release)
}
