import { expect, test } from 'vitest'
import { firstReadaheadBytes, Readahead } from './readahead.js'

const bounds = { from: 1 << 10, to: 1000 << 10 }

/** Advances to 4 KiB blocks at the given KiB offsets. Returns each range in KiB, and what is requested after it. */
function rangesOf(readahead: Readahead, offsets: number[], backward: boolean): string[] {
  return offsets.map((at) => {
    readahead.advance(at << 10, (at + 4) << 10, bounds, backward)
    let text = `${readahead.from >> 10}-${readahead.to >> 10}`
    readahead.requestFollowing({
      advise: (offset, length) => {
        text += `, ${offset >> 10}-${(offset + length) >> 10}`
      },
    })
    return text
  })
}

test.for<[string, number[], boolean, string[]]>([
  [
    'double up to 256 KiB, and end with the table',
    [100, 132, 194, 322, 578, 834],
    false,
    ['100-132', '132-196', '194-322', '322-578, 578-834', '578-834, 834-1000', '834-1000'],
  ],
  [
    'grow downwards in reverse',
    [596, 564, 500, 372, 116],
    true,
    ['568-600', '504-568', '376-504', '120-376, 1-120', '1-120'],
  ],
  ['start small again after a seek', [100, 132, 500, 10], false, ['100-132', '132-196', '500-532', '10-42']],
])('the ranges of a scan %s', ([, offsets, backward, expected]) => {
  expect(rangesOf(new Readahead(firstReadaheadBytes), offsets, backward)).toEqual(expected)
})

test('without readahead, or after stop, a range covers only its block', () => {
  expect(rangesOf(new Readahead(0), [100, 104], false)).toEqual(['100-104', '104-108'])
  const readahead = new Readahead(firstReadaheadBytes)
  rangesOf(readahead, [100], true)
  readahead.stop()
  expect(rangesOf(readahead, [100, 500], true)).toEqual(['100-104', '500-504'])
})
