import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openStore } from '@caskade/engine'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import { EngineReplicaStore, replicaEngineOptions } from '../store/engine-replica-store.js'
import { written } from '../wire/byte-writer.js'
import { writeFrameHeader } from '../wire/frame-format.js'
import { GivenUpNodes } from './given-up-nodes.js'

const header = { clusterLow: 7, clusterHigh: 7, incarnation: 1, epoch: 1 }
const frameOf = (member: number) => written((writer) => writeFrameHeader(writer, { ...header, member }))

test('frames of given-up nodes and of unknown members are refused, but not those of a node that joins', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-given-up-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await using engine = await openStore(directory, replicaEngineOptions)
  const givenUp = new GivenUpNodes(new EngineReplicaStore(engine, { onDurable() {}, onSyncFailed() {} }), () => {})
  const [survivor, lost, unknown] = ['a'.repeat(16), 'b'.repeat(16), 'c'.repeat(16)]
  const nodes = [survivor, lost].map((id) => ({ id, host: id, zone: '', address: '' }))
  const refuses = (id: string, member: number) =>
    givenUp.refuses(id, frameOf(member), createTopology({ nodes, partitions: 1 }))
  expect(refuses(unknown, 3)).toBe(false)
  await vi.waitFor(() => expect(givenUp.add([lost])).toBe(true), 30_000)
  expect([refuses(lost, 2), refuses(unknown, 3)]).toEqual([true, true])
  expect([refuses(survivor, 1), refuses(unknown, 0)]).toEqual([false, false])
})
