import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const program = `
import { adaptHeapGrowth } from '${new URL('heap-growth.js', import.meta.url)}'
const percents = []
const until = async (count) => {
  while (percents.length < count) await new Promise((resolve) => setTimeout(resolve, 1))
}
adaptHeapGrowth((percent) => percents.push(percent), 1)
for (const count of [2, 4]) {
  await until(count)
  gc()
}
await until(6)
console.log(percents.slice(0, 6).join())
`

test('the heap may triple after each full collection, and grow by half once there has been none for a while', async () => {
  const args = ['--expose-gc', '--input-type=module', '--eval', program]
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 60_000 })
  expect(stdout.trim()).toBe('200,50,200,50,200,50')
})
