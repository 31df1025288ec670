import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { cgroupLimitBytes } from './cgroup-limit.js'

type Files = Record<string, string | number>

/** Returns the limit in a directory that imitates `/proc/self`, and `/sys/fs/cgroup` with these files. */
function limitWith(cgroup: string | undefined, mountinfo: string | undefined, files: Files): number {
  const root = fs.mkdtempSync(join(tmpdir(), 'caskade-cgroup-'))
  onTestFinished(() => fs.rmSync(root, { recursive: true }))
  const write = (path: string, text: string | number | undefined): void => {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true })
    if (text !== undefined) fs.writeFileSync(join(root, path), `${text}\n`)
  }
  write('proc/self/cgroup', cgroup)
  write('proc/self/mountinfo', mountinfo)
  for (const [path, text] of Object.entries(files)) write(join('sys/fs/cgroup', path), text)
  return cgroupLimitBytes(root)
}

const v2Mount = (root = '/', point = '/sys/fs/cgroup'): string =>
  `22 1 8:1 / / rw - ext4 /dev/sda1 rw\n30 24 0:26 ${root} ${point} rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate`

describe('cgroup v2', () => {
  test.each<[string, Files, number]>([
    ['its own limit', { 'a/b/c/memory.max': 100 }, 100],
    ['the limit of its parent', { 'a/b/memory.max': 100, 'a/b/c/memory.max': 'max' }, 100],
    ['the smallest limit above it', { 'a/memory.max': 300, 'a/b/memory.max': 100, 'a/b/c/memory.max': 200 }, 100],
    ['a limit above cgroups without the controller', { 'a/memory.max': 100, 'a/b/c/cgroup.procs': 1 }, 100],
    ['a memory.high below memory.max', { 'a/memory.high': 100, 'a/memory.max': 200 }, 100],
    ['a memory.max below memory.high', { 'a/memory.high': 200, 'a/memory.max': 100 }, 100],
    ['no limit from "max"', { 'a/memory.max': 'max', 'a/memory.high': 'max' }, Infinity],
    ['no limit from siblings and children', { 'a/x/memory.max': 100, 'a/b/c/d/memory.max': 100 }, Infinity],
    ['the limit beside an unreadable file', { 'a/memory.max': 100, 'a/b/memory.max/directory': '' }, 100],
  ])('a service gets %s', (_, files, bytes) => {
    expect(limitWith('0::/a/b/c', v2Mount(), files)).toBe(bytes)
  })

  test.each(['', '0', '-1', '1.5', '1e1', '0x10', '12M', '1 2'])('a memory.max of %j is ignored', (text) => {
    expect(limitWith('0::/a/b', v2Mount(), { 'a/memory.max': 100, 'a/b/memory.max': text })).toBe(100)
  })

  test.each([
    ['the root of its namespace', '/', '/', 200],
    ['a cgroup within its namespace', '/a', '/', 100],
    ['a subtree of the host, mounted without a namespace', '/docker/id/a', '/docker/id', 100],
    ['a path that the mount lacks', '/docker/id', '/', 200],
    ['a mount from above its namespace', '/a', '/../..', 200],
    ['a cgroup outside its namespace, and a mount that has both', '/../a', '/..', 100],
    ['a cgroup outside its namespace, and a mount of the namespace', '/../a', '/', Infinity],
    ['a mount of another subtree', '/docker/id2/a', '/docker/id', Infinity],
    ['a mount of a sibling of its namespace', '/a', '/../other', Infinity],
  ])('a container with %s gets the limits of its ancestors only', (_, path, root, bytes) => {
    const files = { 'memory.max': 200, 'a/memory.max': 100, '../a/memory.max': 50 }
    expect(limitWith(`0::${path}`, v2Mount(root), files)).toBe(bytes)
  })

  test('escapes are decoded in mounts, and kept in the names of cgroups', () => {
    const mount = v2Mount('/a\\134x2db.slice', '/sys/fs/cgroup/my\\040groups')
    expect(limitWith('0::/a\\x2db.slice/c d', mount, { 'my groups/c d/memory.max': 100 })).toBe(100)
  })

  test('each mount of the hierarchy is searched', () => {
    const mounts = `${v2Mount('/a/b')}\n${v2Mount('/', '/sys/fs/cgroup/host')}`
    expect(limitWith('0::/a/b', mounts, { 'memory.max': 200, 'host/a/memory.max': 100 })).toBe(100)
  })

  test('a v1 hierarchy without the memory controller does not hide the limit', () => {
    expect(limitWith('1:name=memory:/x\n0::/a', v2Mount(), { 'a/memory.max': 100 })).toBe(100)
  })
})

describe('cgroup v1', () => {
  const unlimited = '9223372036854771712'
  const v1Mounts = (root: string, controllers = 'memory'): string =>
    [
      v2Mount('/', '/sys/fs/cgroup/unified'),
      `31 24 0:27 ${root} /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu`,
      `32 24 0:28 ${root} /sys/fs/cgroup/memory rw - cgroup cgroup rw,${controllers}`,
    ].join('\n')
  const [own, parent] = ['memory/a/b/memory.limit_in_bytes', 'memory/a/memory.limit_in_bytes']

  test.each<[string, Files, number]>([
    ['its own limit', { [parent]: 200, [own]: 100 }, 100],
    ['the limit of its parent', { [parent]: 100, [own]: unlimited, 'memory/a/memory.use_hierarchy': 1 }, 100],
    ['no limit from the value for "unlimited"', { [parent]: unlimited, [own]: unlimited }, Infinity],
    ['no limit from a soft limit', { 'memory/a/b/memory.soft_limit_in_bytes': 100 }, Infinity],
    ['no limit from other hierarchies', { 'cpu/a/memory.limit_in_bytes': 1, 'unified/a/memory.max': 1 }, Infinity],
    [
      'only its own limit without hierarchical accounting',
      { [parent]: 100, [own]: 200, 'memory/a/memory.use_hierarchy': 0, 'memory/a/b/memory.use_hierarchy': 0 },
      200,
    ],
  ])('a service gets %s', (_, files, bytes) => {
    expect(limitWith('5:cpu:/x\n4:memory:/a/b\n0::/a', v1Mounts('/'), files)).toBe(bytes)
  })

  test('the memory controller is found in a hierarchy that it shares', () => {
    const controllers = 'cpuacct,memory,pids'
    expect(limitWith(`4:${controllers}:/a/b`, v1Mounts('/', controllers), { [parent]: 100 })).toBe(100)
  })

  test('a container gets the limit of a parent that it cannot see', () => {
    const files = {
      'memory/memory.limit_in_bytes': unlimited,
      'memory/memory.stat': 'cache 1\nhierarchical_memory_limit 100\nhierarchical_memsw_limit 50',
    }
    expect(limitWith('12:memory:/pod/id', v1Mounts('/pod/id'), files)).toBe(100)
  })
})

test.each([
  ['no list of cgroups', undefined, v2Mount()],
  ['a malformed list of cgroups', '0:\n::\nmemory', v2Mount()],
  ['no list of mounts', '0::/', undefined],
  ['a malformed list of mounts', '0::/', '30 24 - cgroup2'],
])('a process with %s gets no limit', (_, cgroup, mountinfo) => {
  expect(limitWith(cgroup, mountinfo, { 'memory.max': 100 })).toBe(Infinity)
})
