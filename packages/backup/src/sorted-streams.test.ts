import { expect, test } from 'vitest'
import { decodeRecords, encodeRecords } from './backup-record-format.js'
import { mergeWindow } from './record-merge.js'
import { SortedStreams } from './sorted-streams.js'

const put = (key: string, bytes = 1) => ({
  kind: 'put' as const,
  key: Buffer.from(key),
  value: Buffer.alloc(bytes),
  tag: 0,
  expiresAt: 0,
  stamp: 1,
  time: 0,
})
const streamOf = (pages: ReturnType<typeof put>[][]) => async () => {
  const page = pages.shift()!
  return { records: encodeRecords(page), last: pages.length > 0 ? page.at(-1)!.key : undefined }
}

test('a long value is in the memory of one window only', async () => {
  const reads = [streamOf([...'acdef'].map((key) => [put(key)])), streamOf([[put('b'), put('z', 1 << 20)]])]
  await using streams = new SortedStreams(reads, new Uint8Array())
  const windows = [await streams.take(1)]
  while (windows.at(-1)!.last !== undefined) windows.push(await streams.take(1))
  const keys = windows.map((window) => Buffer.concat(Array.from(decodeRecords(mergeWindow(window)), ({ key }) => key)))
  expect(keys.map(String)).toEqual(['a', 'bc', 'd', 'e', 'fz'])
  const lists = windows.flatMap(({ layers }) => layers.flatMap(({ lists }) => lists))
  expect(lists.filter(({ buffer }) => buffer.byteLength > 1 << 20)).toHaveLength(1)
})
