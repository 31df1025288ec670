import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { isolatingCommand } from '../chaos/isolation.js'
import { clientNames } from './clients.js'

const main = fileURLToPath(new URL('failover-main.js', import.meta.url))

async function expectAllToGoOn(fault: string): Promise<void> {
  const env = { ...process.env, CASKADE_TEST_PARTITIONS: '16' }
  const { stdout } = await promisify(execFile)(process.execPath, [main, '--faults', fault, '--rounds', '1', '--json'], {
    env,
  })
  const lines = stdout.trim().split('\n')
  expect(lines.map((line) => JSON.parse(line))).toMatchObject(clientNames.map((subject) => ({ fault, subject })))
}

test('Sentinel clients go on after kill -9 of their node', () => expectAllToGoOn('kill'))

test.skipIf('reason' in isolatingCommand()).each(ciCases(['cable', 'split'], 0))(
  'Sentinel clients go on after a fault of the network: %s',
  expectAllToGoOn,
)
