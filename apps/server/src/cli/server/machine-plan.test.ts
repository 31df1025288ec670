import { mkdirSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { loadConfig } from '../../config/load-config.js'
import { nodesMax } from '../../config/settings.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { nodeCount, planMachine } from './machine-plan.js'

async function plan(flags: Record<string, unknown>) {
  const config = await loadConfig({ 'data-dir': '/none', ...flags }, {})
  return planMachine(config, nodeCount(config))
}

test('nodes have their own directories and ports, and share all other settings', async () => {
  const [first, , third] = await plan({
    nodes: 3,
    'peer-host': '0.0.0.0',
    advertise: 'a:9000',
    'advertise-resp': 'b',
    zone: 'z',
    'sentinel-port': 26379,
    'advertise-sentinel': 'c:5000',
  })
  expect([first!['data-dir'], first!['resp-port'], first!.join]).toEqual(['/none', 7379, undefined])
  expect(third).toMatchObject({
    'data-dir': '/none/nodes/3',
    'backup-dir': '/none-backups/nodes/3',
    'resp-port': 7385,
    'sentinel-port': 26385,
    'advertise-sentinel': 'c:5006',
    advertise: 'a:9006',
    'advertise-resp': 'b',
    join: '127.0.0.1:7381',
    zone: 'z',
  })
  expect((await plan({ nodes: 2, join: 'other' })).map((each) => each.join)).toEqual(['other', 'other'])
  expect(await plan({ nodes: 'auto' })).toHaveLength(Math.min(availableParallelism(), nodesMax))
})

test('no node that has a directory is left out, unless it was removed', async () => {
  const flags = { 'data-dir': await temporaryDirectory() }
  mkdirSync(join(flags['data-dir'], `nodes/${nodesMax}`), { recursive: true })
  await expect(plan({ ...flags, nodes: 2 })).rejects.toThrow(`belongs to ${nodesMax} nodes`)
  await expect(plan(flags)).rejects.toThrow('the first node has lost its data')
  expect(await plan({ ...flags, nodes: 'auto', join: 'other' })).toHaveLength(nodesMax)
  writeFileSync(join(flags['data-dir'], 'REMOVED'), '')
  expect(await plan({ ...flags, join: 'other' })).toHaveLength(nodesMax - 1)
})

test.each([
  [{ nodes: 'many' }, 'or auto'],
  [{ nodes: 0 }, 'from 1'],
  [{ store: 'bitcask' }, '--store lsm'],
  [{ 'peer-port': 0 }, 'fixed --peer-port'],
  [{ 'http-port': 7382 }, '7382 would be used twice'],
  [{ 'http-port': 65_535 }, '65538 is not a valid port'],
])('%j is refused', (flags, message) => expect(plan({ nodes: 2, ...flags })).rejects.toThrow(message))
