import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { codeOnly, isTest, readSourceTree } from './source-tree.js'

const product = readSourceTree(fileURLToPath(new URL('../../..', import.meta.url)))
  .filter(({ path }) => /^(apps|packages)\/\w+\/src\//.test(path) && !isTest(path))
  .map(({ path, text }) => ({ path: path.replace(/^\w+\/(\w+)\/src(.*)\.ts$/, '$1$2'), code: codeOnly(text) }))
const ofNode = product.filter(({ path }) => /^(server\/(?!cli\/)|cluster\/|engine\/database\/)/.test(path))

/** The first argument of a scan of a `ReplicaStore` or of a collection tells it from that of a store. */
const scansAlone = /\.(scan|borrowRange)\((?!partition,|Number\()|import \{[^}]*\brunToCompletion\b/
const comparesHiddenTag =
  /(?:[=!]==|[<>]=| [<>]|case) valueTag\.(page|derived|hidden)|valueTag\.(page|derived|hidden) [=!<>]/

/** The files of a node that read a range without `inTurns` of listing.ts, by the reason. */
const scanning: Record<string, readonly string[]> = {
  'inside MULTI or a script, no other command may run in between': [
    'server/redis/commands/keyspace/flush-commands',
    'server/redis/commands/keyspace/key-count',
    'server/redis/commands/keyspace/key-search',
    'server/redis/commands/keyspace/keyspace-commands',
  ],
  'the deletion of a range is one atomic write; `check` runs without a node': [
    'engine/database/collections/stored-collections',
    'engine/database/indexes/index-writes',
  ],
  'a step machine has no promises: it reads a limited number of records in a tick, and sorts in steps before': [
    'cluster/strong/listing/history-reader',
    'cluster/strong/listing/page-reader',
    'cluster/strong/journal/range-records',
    'cluster/strong/journal/store-pass',
  ],
  'the command line reads a store that no node has open': [
    'cluster/runtime/salvaged-store',
    'cluster/runtime/stored-buckets',
    'server/admin/scrub/replaced-records',
    'server/backup/backup-counts',
    'server/backup/stopped-member',
  ],
  'another node gets its answer in one turn: a limited number of records, after sorting in steps': [
    'cluster/scrub/record-marks',
    'cluster/store/engine-replica-store',
    'server/admin/members/members',
  ],
  'only the notes of transactions, before a partition serves': [
    'cluster/runtime/engine-strong-store',
    'cluster/runtime/stored-transactions',
    'cluster/strong/journal/locks',
  ],
  'the limited number of marks that are kept in memory, at the start and after corruption': [
    'cluster/multi-master/changes/marks',
    'cluster/multi-master/changes/spilled-marks',
  ],
  'a limited part of the history': ['engine/database/history/stored-history', 'engine/database/history/stored-times'],
  'one record, once in the life of a directory: with the first feature': ['engine/database/manifest-catalog'],
}

const matching = (files: typeof product, pattern: RegExp) =>
  files.flatMap(({ path, code }) => (pattern.test(code) ? [path] : [])).sort()

test('a node reads ranges through the listing, except in the files that have a reason', () => {
  expect(matching(ofNode, scansAlone)).toEqual(Object.values(scanning).flat().sort())
})

test('only spaces.ts and the formats tell hidden records by their tags', () => {
  const found = matching(product, comparesHiddenTag).filter((path) => !path.endsWith('-format'))
  expect(found).toEqual(['engine/keys/spaces'])
})
