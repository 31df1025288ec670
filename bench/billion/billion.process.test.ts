import { expect, test } from 'vitest'
import { temporaryDirectory } from '../runner/index.js'
import { run } from '../runner/small-run.js'

test('bench billion verifies a killed server, and reuses a kept store', async () => {
  using kept = temporaryDirectory()
  const again = (keys: number) => run('billion', `billion --keys ${keys} --seconds 0.1`, '--keep', kept.path)
  const { lines, page } = await again(50_000)
  expect(page).toMatch(/ingest.*kill -9.*70 % reads.*admin page.*descriptors.*wrong replies/s)
  expect(lines.filter((row) => 'tableReadPercent' in row)).toMatchObject([{ subject: '70 % reads' }])
  expect(page).toMatch(/% of reads from tables \|\n.*\n\| 70 % reads \| [1-9]\d* \|/)
  expect(lines.at(-1)).toMatchObject({ violations: 0 })
  expect((await again(50_000)).lines[0]).toEqual(lines[0])
  await expect(again(1000)).rejects.toThrow('has 50000 keys')
})
