import { expect, test } from 'vitest'
import { documented } from './documented-names.js'
import { interfaceOf, listedInterface, root } from './program-interface.js'

/** These warnings have lost their causes. */
const withdrawn = ['log event record-not-copied', 'log event stream-omits-buckets']

test("all that the users' docs of the last release show is still there", async () => {
  const present = new Set(await interfaceOf(root))
  expect(listedInterface().filter((line) => !present.has(line))).toEqual(withdrawn)
})

test('an export counts as documented in the code of a page about its module, and a method with its class', () => {
  const pages = ["```js\nimport { A } from '@a/b'\n```\nB is prose.", 'Call `db.put()`, `run` or `C`.']
  const shown = ['export @a/b A', 'export @a/b default', 'method @a/b A.run', 'method open() put', 'redis get']
  const hidden = ['export @a/b B', 'export @a/b C', 'export @a/b/c A', 'method @a/b A.stop', 'method @a/b C.run']
  expect(documented([...shown, ...hidden], pages)).toEqual(shown)
})

test('the list has each kind', () => {
  expect(listedInterface()).toEqual(
    expect.arrayContaining([
      'command caskade node drain',
      'export @caskade/cluster RunningNode',
      'export @caskade/engine openStore',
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
