import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { freePorts, RespClient } from '@caskade/loadgen/testing'
import { caskadePath, ServerProcess } from '@caskade/server/processes'
import { open } from 'caskade'
import { expect, onTestFinished, test } from 'vitest'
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
  // The command checks the version of Node before it loads its bundle.
  for (const path of ['package.json', 'dist/io/node-version.js'])
    cpSync(join(server, '../../packages/engine', path), join(to, 'node_modules/@caskade/engine', path))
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

/** Copies the command with the admin page, and the files of dependencies that a node loads. */
function install(to: string): string {
  const koffi = realpathSync(join(server, 'node_modules/koffi'))
  cpSync(join(koffi, '..'), join(to, 'node_modules'), { recursive: true, dereference: true })
  for (const path of ['bundle', 'node_modules/wasmoon-lua5.1', 'node_modules/undici/lib/llhttp'])
    cpSync(join(server, path), join(to, path), { recursive: true, dereference: true })
  return copyCommand(to)
}

function overwrite(directory: string): void {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((each) => each.isFile())
  for (const path of files.map(({ parentPath, name }) => join(parentPath, name))) {
    rmSync(path)
    writeFileSync(path, 'throw new Error("this file is from another release")')
  }
}

test.each([
  ['deleted', (directory: string) => rmSync(directory, { recursive: true }), []],
  ['replaced, with few descriptors', overwrite, ['sh', '-c', 'ulimit -n 1024; exec "$@"', 'sh']],
])('a node does all its work after its installation was %s', async (_, replace, wrapper) => {
  using directory = new TemporaryDirectory()
  const installation = join(directory.path, 'an installation')
  const [peerPort, otherPeerPort] = await freePorts(2)
  const flags = (port = peerPort) => ['--peer-port', `${port}`, '--partitions', '4', '--memtable-bytes', '1m']
  const program = install(installation)
  await using node = await ServerProcess.start({
    program,
    wrapper,
    directory: join(directory.path, 'a'),
    args: flags(),
  })
  await node.printed(/is ready/)
  replace(installation)

  for (const path of ['/', '/page/index.js', '/metrics', '/openapi.json', '/page/events']) {
    const response = await fetch(`http://127.0.0.1:${node.httpPort}${path}`)
    const reader = response.body!.getReader()
    const first = Buffer.from((await reader.read()).value!).toString()
    await reader.cancel()
    expect([path, response.status, first.includes('another release')]).toEqual([path, 200, false])
  }
  const redis = await RespClient.connect(node.respPort)
  onTestFinished(() => redis.close())
  expect(await redis.call('EVAL', 'return 7', '0')).toBe(':7\r\n')
  for (let i = 0; i < 300; i++) await redis.call('SET', `key:${i}`, 'x'.repeat(10_000))
  await expect.poll(() => readdirSync(join(directory.path, 'a')).join()).toContain('.sst')

  const args = [...flags(otherPeerPort), '--join', `127.0.0.1:${peerPort}`]
  await using _other = await ServerProcess.start({ directory: join(directory.path, 'b'), args })
  const bucket = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"kind":"multi-master"}' }
  const create = async () => (await fetch(`http://127.0.0.1:${node.httpPort}/api/v1/buckets/m:`, bucket)).ok
  await expect.poll(create, { timeout: 60_000 }).toBe(true)
  // In a cluster, a sort of this many members runs in the thread for large commands.
  for (let i = 0; i < 60_000; i += 10_000)
    await redis.call('SADD', 'set', ...Array.from({ length: 10_000 }, (_, member) => `member ${i + member}`))
  expect(await redis.call('SORT', 'set', 'ALPHA', 'STORE', 'sorted')).toBe(':60000\r\n')
  const metrics = await (await fetch(`http://127.0.0.1:${node.httpPort}/metrics`)).text()
  expect(metrics.match(/^caskade_resp_large_commands_total (.*)/m)?.[1]).toBe('1')
  expect(await node.signal('SIGTERM'), node.output).toBe(0)
  expect(node.output).not.toMatch(/Cannot find|another release|ENOENT/)
})

test('a user logs in after the installation was deleted', async () => {
  using directory = new TemporaryDirectory()
  const program = install(join(directory.path, 'installation'))
  await using node = await ServerProcess.start({ program, directory: join(directory.path, 'data') })
  rmSync(join(directory.path, 'installation'), { recursive: true })
  const redis = await RespClient.connect(node.respPort)
  onTestFinished(() => redis.close())
  expect(await redis.call('ACL', 'SETUSER', 'app', 'on', '>a-long-password', '+@all')).toBe('+OK\r\n')
  expect(await redis.call('AUTH', 'app', 'a-long-password')).toBe('+OK\r\n')
})

test('a new thread maps files after the installation of koffi was deleted', () => {
  using directory = new TemporaryDirectory()
  install(directory.path)
  cpSync(join(server, '../../packages/mmap/dist'), join(directory.path, 'mmap'), { recursive: true })
  const check = `import('${pathToFileURL(join(directory.path, 'mmap/index.js'))}').then((m) => console.log(m.available()))`
  const code = `${check}.then(() => {
    fs.rmSync(process.argv[1], { recursive: true })
    new worker_threads.Worker(${JSON.stringify(check)}, { eval: true })
  })`
  const args = ['-e', code, join(directory.path, 'node_modules')]
  expect(spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout).toBe('true\ntrue\n')
})
