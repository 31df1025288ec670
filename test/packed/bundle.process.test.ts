import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { caskadePath, ServerProcess } from '@caskade/server/processes'
import { open } from 'caskade'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const server = join(caskadePath, '../../..')

/** Copies the command without the compiled modules, the dependencies, and the chunks that have the AWS SDK. */
function copyCommand(to: string): string {
  const filter = (path: string) => !path.endsWith('.js') || !/@aws-sdk\/|@smithy\//.test(readFileSync(path, 'utf8'))
  for (const path of [
    'package.json',
    'dist/bin',
    'dist/bundle',
    'dist/node-flags.js',
    'dist/cli/stop-signals.js',
    'dist/cli/exit-code.js',
  ])
    cpSync(join(server, path), join(to, path), { recursive: true, filter })
  return join(to, 'dist/bin/caskade.js')
}

test('the command runs from its bundle, and loads the AWS SDK only for S3', async () => {
  using directory = new TemporaryDirectory()
  const program = copyCommand(directory.path)
  await using node = await ServerProcess.start({ program, directory: join(directory.path, 'data') })
  const flags = ['--once', '--no-encryption', '--url', `http://127.0.0.1:${node.httpPort}`]
  const backUp = (...target: string[]) =>
    spawnSync(process.execPath, [program, 'backup', 'run', ...target, ...flags], { encoding: 'utf8' })
  expect(backUp(join(directory.path, 'target'))).toMatchObject({ status: 0 })
  const endpoint = `http://127.0.0.1:${node.httpPort}`
  expect(backUp('s3://backups/a', '--s3-endpoint', endpoint).stderr).toMatch(/Cannot find module .*s3-target/)
})

test('a node flushes and stops in order after an upgrade has removed its files', async () => {
  using directory = new TemporaryDirectory()
  const program = copyCommand(directory.path)
  const data = join(directory.path, 'data')
  await using node = await ServerProcess.start({ program, directory: data, args: ['--memtable-bytes', '1m'] })
  await node.printed(/is ready/)
  rmSync(join(directory.path, 'dist'), { recursive: true })
  await using db = await open(`caskade://127.0.0.1:${node.respPort}`)
  for (let i = 0; i < 1000; i++) await db.put(`key:${i}`, Buffer.alloc(10_000, i))
  await expect.poll(() => readdirSync(data).join()).toContain('.sst')
  expect(await node.signal('SIGTERM'), node.output).toBe(0)
  expect(node.output).not.toMatch(/Cannot find module/)
})

function stackOf(...nodeArgs: string[]): string {
  const fault = 'data:text/javascript,process.stdout.write = () => { throw new Error("planted") }'
  const args = [...nodeArgs, '--import', fault, caskadePath, 'config', 'print']
  return spawnSync(process.execPath, args, { encoding: 'utf8' }).stderr
}

test.each([
  [[], /dist\/bundle\/config-print-[\w-]+\.js$/],
  [['--enable-source-maps'], /src\/cli\/config-print\.ts$/],
  [['--conditions=caskade-unbundled'], /dist\/cli\/config-print\.js$/],
])('with %j, a stack trace names the function and a readable line', (nodeArgs, file) => {
  const [, path, line] = /at configPrint \((?:file:\/\/)?(.+):(\d+):\d+\)/.exec(stackOf(...nodeArgs))!
  expect(path).toMatch(file)
  const lines = readFileSync(decodeURI(path!), 'utf8').split('\n')
  expect(lines[Number(line) - 1]).toMatch(/^\s*out\.write\(table\.header\(\)\);?$/)
})
