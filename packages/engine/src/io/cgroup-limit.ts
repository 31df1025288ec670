// Finds the memory limit of a Linux process in its cgroup and that cgroup's ancestors. `process.constrainedMemory` reads
// only the process's own cgroup, and so misses the limit of a systemd slice.
import fs from 'node:fs'
import { join } from 'node:path'

/** Returns the text of a file, or an empty one if the file is missing or may not be read. */
function readText(...path: string[]): string {
  try {
    return fs.readFileSync(join(...path), 'utf8')
  } catch {
    return ''
  }
}

/** Parses a limit. For "no limit", cgroup v2 writes `max`, and v1 a number just below 2^63. */
function parseLimit(text: string = ''): number {
  const bytes = /^\d+$/.test(text.trim()) ? Number(text) : 0
  return bytes > 0 && Number.isSafeInteger(bytes) ? bytes : Infinity
}

interface Cgroup {
  readonly version: 1 | 2
  /** The path from the root of the process's cgroup namespace. It begins with `/..` for a cgroup outside that root. */
  readonly path: string
}

/** Finds the memory cgroup in `/proc/self/cgroup`. If a system has both versions, v1 has the controllers that it lists. */
function memoryCgroup(text: string): Cgroup | undefined {
  const v1 = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(\/.*)$/m.exec(text)
  if (v1 !== null) return { version: 1, path: v1[1]! }
  const v2 = /^0::(\/.*)$/m.exec(text)
  return v2 === null ? undefined : { version: 2, path: v2[1]! }
}

interface Mount {
  /** The cgroup that appears at the mount point, in the form of `Cgroup.path`. */
  readonly root: string
  readonly point: string
}

/** Decodes a path in `/proc/self/mountinfo`, which has octal escapes for white space and backslashes. */
const decodePath = (text: string): string =>
  text.replace(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 8)))

/** Finds the mounts of the memory controller's hierarchy in `/proc/self/mountinfo`. */
function memoryMounts(text: string, { version }: Cgroup): Mount[] {
  const mounts = text.matchAll(/^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S* (\S+)$/gm)
  return [...mounts]
    .filter(([, , , type, options]) => (version === 2 ? type === 'cgroup2' : options!.split(',').includes('memory')))
    .map(([, root, point]) => ({ root: decodePath(root!), point: decodePath(point!) }))
}

/** Returns the directories of those of a cgroup and its ancestors that a mount shows, from the top down. */
function directoriesOf(cgroup: Cgroup, mount: Mount): string[] {
  const namesOf = (path: string): string[] => path.split('/').filter((name) => name !== '')
  const [names, rootNames] = [namesOf(cgroup.path), namesOf(mount.root)]
  // A mount from outside the namespace, such as `/../..`, shows an ancestor, but the names that lead down are hidden.
  if (!rootNames.every((name, i) => name === names[i])) return rootNames.at(-1) === '..' ? [mount.point] : []
  const below = names.slice(rootNames.length)
  if (below.includes('..')) return []
  return [mount.point, ...below.map((_, i) => join(mount.point, ...below.slice(0, i + 1)))]
}

/** `memory.high` counts as a limit, because the kernel throttles a cgroup above it. */
const limitsOfV2 = (directory: string): number[] =>
  ['memory.max', 'memory.high'].map((name) => parseLimit(readText(directory, name)))

function limitsOfV1(directory: string, isLowest: boolean): number[] {
  // Old kernels can exempt a cgroup's descendants from its limit.
  if (!isLowest && readText(directory, 'memory.use_hierarchy').trim() === '0') return []
  // The statistics also cover the ancestors that a container cannot see.
  const inherited = isLowest ? /^hierarchical_memory_limit (.*)$/m.exec(readText(directory, 'memory.stat')) : null
  return [readText(directory, 'memory.limit_in_bytes'), inherited?.[1]].map((text) => parseLimit(text))
}

/**
 * Returns the smallest memory limit of this process's cgroup and its ancestors, or `Infinity` if it finds none. Missing,
 * unreadable and malformed files set no limit.
 *
 * @param root The directory that has `proc/` and the mount points.
 */
export function cgroupLimitBytes(root: string = '/'): number {
  const cgroup = memoryCgroup(readText(root, 'proc/self/cgroup'))
  if (cgroup === undefined) return Infinity
  const limits = memoryMounts(readText(root, 'proc/self/mountinfo'), cgroup).flatMap((mount) =>
    directoriesOf(cgroup, mount).flatMap((directory, i, { length }) =>
      cgroup.version === 2 ? limitsOfV2(join(root, directory)) : limitsOfV1(join(root, directory), i === length - 1),
    ),
  )
  return Math.min(...limits)
}
