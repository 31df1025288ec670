import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { ciCases } from '@caskade/engine/testing'
import { expect, test, vi } from 'vitest'
import { copyDirectory } from '../../test-cluster/directories.js'
import { caskade } from '../../testing/caskade-process.js'
import { fixedNodes, pollOptions, untilHealthy } from '../../testing/fixed-nodes.js'

/**
 * Sets up a cluster whose founding node (the node started without `--join`) is down. That node's directory looks as
 * after `kill -9`: the store for its cluster state has an SSTable and a write-ahead log.
 */
async function withEndedFirst() {
  const nodes = await fixedNodes()
  let first = await nodes.start(0)
  const startOthers = () => Promise.all([1, 2].map((i) => nodes.start(i, { join: [nodes.peer(0)] })))
  const others = await startOthers()
  await untilHealthy(first, [1, 2, 3])
  await nodes.run(first, 'SET lock A')
  await first.close()
  const data = nodes.dataDir(0)
  const memberFilePath = join(data, 'cluster/MEMBER')
  const before = readFileSync(memberFilePath, 'utf8')
  first = await nodes.start(0)
  await untilHealthy(first, [1, 2, 3])
  await vi.waitFor(() => expect(readFileSync(memberFilePath, 'utf8')).not.toBe(before), pollOptions)
  copyDirectory(data, `${data}-killed`)
  await first.halt()
  nodes.empty(0)
  renameSync(`${data}-killed`, data)
  return { ...nodes, others, startOthers, data, memberFilePath, state: join(data, 'cluster/node') }
}

function change(directory: string, pattern: RegExp, how: (bytes: Buffer) => Buffer): void {
  const names = readdirSync(directory).filter((name) => pattern.test(name))
  expect(names).not.toEqual([])
  for (const name of names) writeFileSync(join(directory, name), how(readFileSync(join(directory, name))))
}

/**
 * Returns the file offset to corrupt. In a write-ahead log, which is recognised by its size, that is a byte of the
 * first entry after the header page. In other files it is the middle.
 */
const middleOf = (bytes: Buffer) => (bytes.length > 1 << 16 ? 4096 + 10 : bytes.length >> 1)
const faults = {
  'a flipped bit': (bytes: Buffer) => bytes.fill(bytes[middleOf(bytes)]! ^ 4, middleOf(bytes), middleOf(bytes) + 1),
  'a lost tail': (bytes: Buffer) => bytes.subarray(0, middleOf(bytes)),
}
const damages: [string, (state: string) => void][] = [
  ...Object.entries(faults).flatMap(([name, fault]) =>
    ['CURRENT', 'MANIFEST', '.sst', '.log'].map((file): [string, (state: string) => void] => [
      `${name} in ${file}`,
      (state) => change(state, new RegExp(file), fault),
    ]),
  ),
  ['no directory', (state) => rmSync(state, { recursive: true })],
]

test.each(ciCases(damages, 1, 2, 7))(
  'a member with %s of its own state takes the place of its former self',
  async (_, damage) => {
    const { start, run, data, state } = await withEndedFirst()
    damage(state)
    mkdirSync(join(data, 'lost/member'), { recursive: true })
    writeFileSync(join(data, 'lost/member/earlier'), '')
    const again = await start(0)
    expect(await run(again, 'SET lock B NX GET')).toBe('A')
    await untilHealthy(again, [2, 3, 4])
    expect(readdirSync(join(data, 'lost/member'))).toContain('CURRENT')
    const earlier = readdirSync(join(data, 'lost')).filter((name) => name.startsWith('member-'))
    expect(earlier.map((name) => readdirSync(join(data, 'lost', name)))).toEqual([['earlier']])
    expect(again.partitions!.node.files!.damage.keptRecords).toEqual([join(data, 'lost/member')])
    await again.close()
    await untilHealthy(await start(0), [2, 3, 4])
  },
)

test('it moves no file while its cluster does not work, and goes on after a crash among the moves', async () => {
  const { start, run, data, state, memberFilePath, others, startOthers, untilProbe } = await withEndedFirst()
  await Promise.all(others.map((node) => node.closeWithCluster()))
  rmSync(state, { recursive: true })
  const stopping = new AbortController()
  const waiting = start(0, { signal: stopping.signal })
  await untilProbe(
    0,
    `${state} is damaged (it is missing); see \\"caskade manual runbooks/damaged-member.md\\"`,
  ).finally(() => stopping.abort())
  await expect(waiting).rejects.toBe(stopping.signal.reason)
  expect(existsSync(join(data, 'lost'))).toBe(false)

  const json = JSON.stringify({ ...JSON.parse(readFileSync(memberFilePath, 'utf8').split('\n')[0]!), step: 'moving' })
  writeFileSync(memberFilePath, `${json}\n${crc32(json).toString(16).padStart(8, '0')}\n`)
  mkdirSync(join(data, 'lost/member'), { recursive: true })
  renameSync(join(data, 'CURRENT'), join(data, 'lost/member/CURRENT'))
  const starting = start(0)
  await untilProbe(0, 'it is waiting for any member of its cluster')
  await startOthers()
  expect(await run(await starting, 'GET lock')).toBe('A')
  expect(readdirSync(join(data, 'lost/member'))).toContain('CURRENT')
})

test('a member that has no others is refused, and keeps its files', async () => {
  const { start, run, dataDir } = await fixedNodes()
  const only = await start(0)
  await run(only, 'SET a 1')
  await only.partitions!.node.beginCluster()
  await only.close()
  rmSync(join(dataDir(0), 'cluster/node'), { recursive: true })
  await expect(start(0)).rejects.toThrow(/cluster.node is damaged.*damaged-member\.md/)
  rmSync(join(dataDir(0), 'cluster'), { recursive: true })
  expect(await run(await start(0), 'GET a')).toBe('1')
})

test('a member that has no others starts after a repair of its state, and at each later start', async () => {
  const { start, run, url, dataDir } = await fixedNodes()
  const only = await start(0)
  const bucket = ['bucket', 'put', 'cart:', '--kind', 'multi-master', '--rule', 'lww', '--url', url(0)]
  expect(await caskade(bucket)).toMatchObject({ code: 0 })
  await vi.waitFor(async () => expect(await run(only, 'SET cart:1 apple')).toBe('+OK'), pollOptions)
  await only.close()
  const state = join(dataDir(0), 'cluster/node')
  rmSync(join(state, 'CURRENT'))
  expect(await caskade(['repair', state])).toMatchObject({ code: 0 })
  for (let round = 0; round < 2; round++) {
    const node = await start(0)
    await vi.waitFor(async () => expect(await run(node, 'GET cart:1')).toBe('apple'), pollOptions)
    await node.close()
  }
})
