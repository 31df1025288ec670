import { expect, test } from 'vitest'
import { run } from './small-run.js'

// The benchmarks of cold reads and disk use, so small that only the form of their results means something.

test('bench cold gives the figures of both stores and both peers to the page', async () => {
  const { lines, page } = await run('../peers/dist', 'cold --keys 2000 --reads 8 --rounds 1')
  for (const store of ['caskade-lsm', 'caskade-lsm-large', 'caskade-bitcask', 'lmdb', 'classic-level'])
    for (const row of ['get', 'get-many', 'get-32-readers']) expect(page).toContain(`| ${row} | ${store} |`)
  expect(page).toMatch(/KiB read.*longest stall.*scan-50 \| lmdb/s)
  expect(lines).toContainEqual(expect.objectContaining({ subject: 'caskade-lsm', ratio: expect.any(Number) }))
})

test('bench disk gives the peak and idle disk use of both stores and both peers', async () => {
  const sizes = '--large-mib 1 --value-bytes 64000 --seconds 0.05 --idle-seconds 0'
  const { page } = await run('../peers/dist', `disk --rows large ${sizes}`)
  for (const store of ['caskade-lsm', 'caskade-bitcask', 'lmdb', 'classic-level'])
    expect(page).toMatch(RegExp(`\\| 1 MiB in values of 64,000 bytes \\| ${store} \\| [\\d.]+ MiB \\| [\\d.]+ MiB `))
})
