import { once } from 'node:events'
import { existsSync, rmSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import type { Node } from '../../node.js'
import { caskade } from '../../testing/caskade-process.js'
import { fixedNodes, pollOptions, untilHealthy } from '../../testing/fixed-nodes.js'

const password = 'secret'
const untilStopped = (node: Node) => vi.waitFor(() => expect(node.refusal).toContain('serves no clients'), pollOptions)

/** Sets up a cluster whose first node, which has no `--join`, has stopped and lost its data directory. */
async function withoutFirst() {
  const nodes = await fixedNodes({ password })
  const first = await nodes.start(0)
  const others = await Promise.all([1, 2].map((i) => nodes.start(i, { join: [nodes.peer(0)] })))
  await untilHealthy(first, [1, 2, 3])
  await nodes.run(first, 'SET lock A')
  await first.halt()
  nodes.empty(0)
  const command = (i: number, ...args: string[]) => caskade([...args, '--url', nodes.url(i), '--password', password])
  return { ...nodes, others, command }
}

test('the first node comes back empty: it serves nothing, also after a restart, and says what to do', async () => {
  const { start, run, probe, command, others, dataDir } = await withoutFirst()
  const stranger = await start(0)
  await untilStopped(stranger)
  for (const args of ['SET lock B NX', 'GET lock', 'DBSIZE', 'PUBLISH a b', 'EVAL return(1) 0', 'BGSAVE', 'PING'])
    expect(await run(stranger, args), args).toMatch(/^-MISCONF .*empty data directory and --join/)
  expect(await probe(0)).toMatch(/^503 .*another cluster expects/)
  expect(await probe(0, '/livez')).toMatch(/^200 /)
  for (const args of ['get lock', 'put lock B', 'scan', 'backup', 'status', 'doctor']) {
    const { code, out, err } = await command(0, ...args.split(' '))
    expect([code, out + err], args).toEqual([1, expect.stringContaining('empty data directory and --join')])
    expect(out, args).not.toContain('Others join it')
  }
  await Promise.all([stranger, ...others].map((node) => node.closeWithCluster()))
  const again = await start(0)
  expect(await run(again, 'SET lock B NX')).toMatch(/^-MISCONF /)
  await again.close()
  rmSync(join(dataDir(0), 'STRANGER'))
  expect(await run(await start(0), 'SET lock B NX')).toBe('+OK')
})

test.each(['--join', 'node replace'])('a stranger becomes the member that was there by %s', async (variant) => {
  const { start, run, peer, url, command, dataDir } = await withoutFirst()
  let node = await start(0)
  await untilStopped(node)
  if (variant === '--join') {
    await node.close()
    node = await start(0, { join: [0, 1, 2].map(peer) })
  } else expect(await command(1, 'node', 'replace', '1', url(0))).toMatchObject({ code: 0 })
  await untilHealthy(node, [2, 3, 4])
  expect(await run(node, 'GET lock')).toBe('A')
  expect(existsSync(join(dataDir(0), 'STRANGER'))).toBe(false)
})

test('a stranger that is a cluster of its own stops too, and nobody joins it', async () => {
  const { start, peer, peerPort, run, command, untilProbe } = await withoutFirst()
  const elsewhere = await start(0, { peerPort: peerPort(5) })
  expect(await command(0, 'bucket', 'put', 'cart:', '--kind', 'strong')).toMatchObject({ code: 0 })
  expect(elsewhere.partitions!.isClustered).toBe(true)
  await elsewhere.close()
  const stranger = await start(0)
  await untilStopped(stranger)
  expect(await run(stranger, 'SET lock B NX')).toMatch(/^-MISCONF /)
  void start(3, { join: [peer(0)] })
  await untilProbe(3, 'is not the member that had this address')
})

test('a stranger whose peer port was taken at its start stops when the port is free', async () => {
  const { start, peerPort } = await withoutFirst()
  const holder = createServer((socket) => socket.destroy()).listen(peerPort(0), '127.0.0.1')
  await once(holder, 'listening')
  const stranger = await start(0).finally(() => holder.close())
  expect(stranger.peers).toBeUndefined()
  await untilStopped(stranger)
})

test('a cluster with another password does not stop a node', async () => {
  const { start, run, dataDir } = await withoutFirst()
  const logFile = `${dataDir(0)}.log`
  const node = await start(0, { password: 'another', logLevel: 'info', logFile })
  await vi.waitFor(
    async () => expect(await readFile(logFile, 'utf8')).toContain('not have the same secret'),
    pollOptions,
  )
  expect(await run(node, 'SET a 1')).toBe('+OK')
})
