import { beforeAll, expect, test } from 'vitest'
import { interfaceOf, listedInterface, root } from './program-interface.js'

let present: Set<string>
beforeAll(async () => {
  present = new Set(await interfaceOf(root))
})

// Programs of earlier releases keep working. The list has what those offered, and nothing may be taken from it.
test('all listed exports, commands, flags, settings, routes and metrics are still there', () => {
  expect(listedInterface().filter((line) => !present.has(line))).toEqual([])
})

test('the list has all that this program offers', () => {
  const listed = new Set(listedInterface())
  const missing = [...present].filter((line) => !listed.has(line))
  expect(missing, 'add them with: node test/dist/interface/interface-main.js').toEqual([])
})

test('the list has each kind', () => {
  expect(listedInterface()).toEqual(
    expect.arrayContaining([
      'command caskade node drain',
      'export @caskade/backup/node-side encodeRecords',
      'export @caskade/engine OpenOptions',
      'export caskade/keyv KeyvCaskade',
      'flag caskade scan --prefix',
      'method open() put',
      'metric caskade_store_bitcask_files gauge',
      'metric caskade_store_read_only gauge',
      'program caskade-level',
      'redis getex',
      'route GET /api/v1/status',
      'setting durability: sync',
    ]),
  )
})
