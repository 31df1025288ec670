import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { commandPage } from '../../testing/command-page.js'
import { hasReference, startReference } from '../../testing/reference-redis.js'
import { CommandTable } from './command-table.js'

// With --update, this test regenerates the command list in docs/reference/resp.md.
test.skipIf(!hasReference)('docs/reference/resp.md has the commands of the table', async () => {
  const redis = await startReference()
  onTestFinished(() => redis.stop())
  const query = (...words: string[]) =>
    JSON.parse(execFileSync('redis-cli', ['-p', String(redis.port), '--json', ...words], { encoding: 'utf8' }))
  const path = fileURLToPath(new URL('../../../../../docs/reference/resp.md', import.meta.url))
  const [, before, after] = /^(.*?<!-- Generated .*?-->).*(<!-- End of .*)$/s.exec(readFileSync(path, 'utf8'))!
  const generated = commandPage(new CommandTable(), query('COMMAND', 'DOCS'))
  await expect([before, generated, after].join('\n\n')).toMatchFileSnapshot(path)
})
