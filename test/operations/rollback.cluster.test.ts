import { cpSync, renameSync, rmSync } from 'node:fs'
import { expect, test } from 'vitest'
import { present, threeNodes } from './three-nodes.js'

test('an old copy of a disk catches up after all nodes have restarted, and drops no new write', {
  timeout: 300_000,
}, async () => {
  const { nodes, createBucket, complete, write, values } = await threeNodes(present)
  for (const node of nodes) await node.start()
  await complete()
  await createBucket('lww')
  const copied = nodes[2]
  await write('one', 'eventual', copied)
  await copied.stop()
  cpSync(copied.directory, `${copied.directory}-copy`, { recursive: true })
  await copied.start()
  await complete()
  await write('two', 'all', copied)
  await Promise.all(nodes.map((node) => node.stop()))
  rmSync(copied.directory, { recursive: true })
  renameSync(`${copied.directory}-copy`, copied.directory)
  await Promise.all([nodes[0].start(), nodes[1].start()])
  await copied.start()
  expect(await values('quorum', copied)).toEqual(new Set(['two']))
  await complete()
  await write('three', 'all', copied)
  for (const node of nodes) expect(await values('one', node)).toEqual(new Set(['three']))
  expect(copied.output).toContain('old-copy-detected')
  expect(nodes.map(({ output }) => output).join()).not.toMatch(/writes-may-be-lost|records-corrupt/)
})
