import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { beyondCi, ciCases } from '@caskade/engine/testing'
import { createTestCluster } from '@caskade/server/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { withStore } from '../backup/object-stores.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { installedCommandSuite, userWithCredentials } from './installed-command-suite.js'
import { latestNpm, quietRuntimes, runtimes } from './runtimes.js'
import { unreachableTypesIn, unusableFilesIn } from './unusable-files.js'

// The published packages as users get them: packed, installed by npm, and run by every runtime that we support.
const run = promisify(execFile)
const root = fileURLToPath(new URL('../../..', import.meta.url))
const libraries = ['mmap', 'engine', 'level', 'client', 'backup', 'caskade']
/** The server and what only it uses. */
const serverParts = ['server', 'loadgen', 'cluster']

const temporary = new TemporaryDirectory()
const tarballs = join(temporary.path, 'tarballs')
const project = join(temporary.path, 'project')
afterAll(() => temporary[Symbol.dispose]())

// pnpm's starters of commands name the directory of all packages there.
const env = { ...process.env, ...quietRuntimes, NODE_PATH: '' }

beforeAll(async () => {
  const filters = [...libraries, ...serverParts].map((name) => `--filter=./*/${name}`)
  await run(process.execPath, [join(root, 'scripts/pnpm.mjs'), ...filters, 'pack', '--pack-destination', tarballs])
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{}')
  const files = readdirSync(tarballs).map((name) => join(tarballs, name))
  const flags = ['--prefer-offline', '--no-audit', '--no-fund']
  await run('npx', [...latestNpm, 'install', ...flags, ...files, 'esbuild@0.28.2', 'ioredis@6', 'jest@30'], {
    cwd: project,
  })
})

const tarballOf = (name: string) =>
  join(tarballs, readdirSync(tarballs).find((file) => file.match(`^(caskade-)?${name}-\\d`))!)

const server = await createTestCluster()
afterAll(() => server.close())
const serverUrl = `caskade://${server.host}:${server.port}`

/** What a program does with each module. It gets the module, and the path of a directory that does not exist. */
const uses = {
  '@caskade/mmap': `({ available, unavailableReason }) => available() || unavailableReason()`,
  '@caskade/engine': `async ({ openStore }, directory) => {
    // Three memtables: background threads write the tables.
    const options = { memtableBytes: 1 << 20, onEvent: ({ level, name }) => level !== 'info' && console.log(name) }
    const store = await openStore(directory, options)
    for (let i = 0; i < 300; i++) await store.put(Buffer.from('key' + i), Buffer.alloc(10_000, i))
    await store.flush()
    const byKernel = store.stats().details['lsm.recordsByKernel']
    await store.close()
    const again = await openStore(directory, options)
    let found = 0
    for (const { key, value } of again.scan()) found += value[9_999] === Number(String(Buffer.from(key)).slice(3)) % 256
    await again.close()
    return found === 300 && byKernel >= 300
  }`,
  '@caskade/level': `async ({ CaskadeLevel }, directory) => {
    const db = new CaskadeLevel(directory)
    await db.put('a', '1')
    const value = await db.get('a')
    await db.close()
    return value === '1'
  }`,
  '@caskade/client': `async ({ connect }, key) => {
    const client = await connect('${serverUrl}')
    return (await client.write([{ type: 'put', key, value: '1' }])) === (await client.get(key)).version
  }`,
  caskade: `async ({ open }, directory) => {
    const db = await open(directory)
    await db.put('user:1', { name: 'Ada' })
    const { name } = await db.get('user:1')
    await db.close()
    const remote = await open('${serverUrl}')
    await remote.put(directory, name)
    return (await remote.get(directory)) === 'Ada'
  }`,
  '@caskade/backup': `async ({ backup, restore }, directory) => {
    const { open } = await import('caskade')
    const db = await open(directory)
    await db.put('a', 'x'.repeat(600_000)) // large enough for a worker thread
    await backup(db, directory + '-target', { once: true, encryption: false })
    await db.close()
    return (await restore(directory + '-target', directory + '-restored')).records === 1
  }`,
  'caskade/keyv': `({ KeyvCaskade }) => typeof KeyvCaskade === 'function'`,
  'caskade/unstorage': `({ default: driver }) => typeof driver === 'function'`,
}

let programsRun = 0

/** Runs a program in the project, and returns what it prints. */
async function runProgram([command, ...args]: [string, ...string[]], extension: string, text: string) {
  const path = join(project, `program${++programsRun}.${extension}`)
  writeFileSync(path, text)
  const { stdout, stderr } = await run(command, [...args, path], { cwd: project, env })
  return stdout + stderr
}

describe.each(ciCases(runtimes, 0))('$name', ({ install, command }) => {
  beforeAll(install)

  test.each(Object.entries(uses))('require and import of %s', async (name, use) => {
    const directory = (kind: string) => JSON.stringify(join(temporary.path, `store-${kind}-${programsRun}`))
    const required = `Promise.resolve((${use})(require('${name}'), ${directory('cjs')})).then(console.log)`
    expect(await runProgram(command, 'cjs', required)).toBe('true\n')
    const imported = `import * as module from '${name}'\nconsole.log(await (${use})(module, ${directory('esm')}))`
    expect(await runProgram(command, 'mjs', imported)).toBe('true\n')
  })

  test('a program that does both has one copy of the code', async () => {
    const text = `const { MemoryStore } = require('@caskade/engine')
      import('@caskade/engine').then((module) => console.log(module.MemoryStore === MemoryStore))`
    expect(await runProgram(command, 'cjs', text)).toBe('true\n')
  })
})

test.each(['cjs', 'mjs'])('a short program (%s) loads only the built-in modules that it needs', async (extension) => {
  const directory = JSON.stringify(join(temporary.path, `store-short-${extension}`))
  const text = `const unused = () =>
      ['child_process', 'crypto', 'zlib', 'internal/fs/promises'].filter((name) => !process.moduleLoadList.includes('NativeModule ' + name))
    const before = unused()
    const main = async ({ open }) => {
      const imported = unused()
      const db = await open(${directory})
      await db.put('a', 'x'.repeat(1000))
      await db.close()
      console.log(JSON.stringify([before.filter((name) => !imported.includes(name)), unused().includes('child_process')]))
    }
    ${extension === 'cjs' ? "main(require('caskade'))" : "main(await import('caskade'))"}`
  expect(await runProgram([process.execPath], extension, text)).toBe('[[],true]\n')
})

test('every library works under Jest, which loads CommonJS into a realm of its own', async () => {
  const tests = Object.entries(uses).map(([name, use], i) => {
    const directory = JSON.stringify(join(temporary.path, `store-jest-${i}`))
    const required = use.replaceAll('await import(', 'require(')
    return `test('${name}', async () => expect(await (${required})(require('${name}'), ${directory})).toBe(true))`
  })
  writeFileSync(join(project, 'libraries.test.js'), tests.join('\n'))
  const flags = ['--json', '--no-cache', '--no-watchman', '--testTimeout=120000']
  const { stdout } = await run(join(project, 'node_modules/.bin/jest'), flags, { cwd: project, env })
  expect(JSON.parse(stdout)).toMatchObject({ numPassedTests: tests.length, success: true })
})

test.each(['esm', 'cjs'])(
  'a program bundled by esbuild (%s) needs no other file, and has its threads',
  async (format) => {
    const source = join(project, `bundled-${format}.ts`)
    const program = join(temporary.path, `bundled-${format}`, format === 'esm' ? 'program.mjs' : 'program.cjs')
    const directory = JSON.stringify(join(temporary.path, `store-bundled-${format}`))
    writeFileSync(
      source,
      `import * as engine from '@caskade/engine'
     let threads = 0
     process.on('worker', () => threads++)
     const use = ${uses['@caskade/engine']}
     use(engine, ${directory}).then((result) => console.log(result, threads > 0))`,
    )
    const options = ['--bundle', '--platform=node', `--format=${format}`, `--outfile=${program}`]
    const { stderr } = await run(join(project, 'node_modules/.bin/esbuild'), [source, ...options])
    expect(stderr).not.toMatch(/warning/i)
    const { stdout } = await run(process.execPath, [program], { env })
    expect(stdout).toBe('true true\n')
    for (const { name, install, command } of ciCases(runtimes, 0).slice(1)) {
      install()
      const other = await run(command[0], [...command.slice(1), program], { env })
      // Only Node is sure to tell of its threads.
      expect(other.stdout, name).toMatch(name.startsWith('Node') ? /^true true\n$/ : /^true \w+\n$/)
    }
  },
)

if (beyondCi('packed/packages.cluster.test.ts: a program bundled by esbuild'))
  test('the route of the guide to Next.js keeps its data', async () => {
    const site = join(temporary.path, 'site')
    const guide = readFileSync(join(root, 'docs/guides/next.md'), 'utf8')
    const [, path, route] = /^```js\n\/\/ (\S+)\n(.*?)^```/ms.exec(guide)!
    mkdirSync(join(site, dirname(path!)), { recursive: true })
    writeFileSync(join(site, path!), route!)
    writeFileSync(join(site, 'package.json'), '{}')
    writeFileSync(join(site, 'app/layout.js'), 'export default ({ children }) => <html><body>{children}</body></html>')
    const ours = ['mmap', 'engine', 'client', 'caskade'].map((name) => tarballOf(name))
    const options = { cwd: site, env: { ...env, NEXT_TELEMETRY_DISABLED: '1' } }
    await run('npm', ['install', '--no-audit', '--no-fund', ...ours, 'next@16', 'react@19', 'react-dom@19'], options)
    await run('node_modules/.bin/next', ['build'], options)
    for (const visits of [1, 2]) {
      const next = spawn(process.execPath, ['node_modules/next/dist/bin/next', 'start', '--port', '0'], options)
      let output = ''
      for await (const text of next.stdout) {
        output += text
        if (output.includes('Ready')) break
      }
      const [origin] = /http:\/\/localhost:\d+/.exec(output)!
      expect(await (await fetch(`${origin}/visits`)).json()).toEqual({ visits })
      next.kill()
      await once(next, 'exit')
    }
  })

test('npx @caskade/server runs a node, and its other commands', async () => {
  const ports = ['--resp-port', '0', '--http-port', '0']
  const node = spawn('npx', ['--no-install', '@caskade/server', ...ports], { cwd: project, env })
  let output = ''
  for await (const text of node.stdout) {
    output += text
    if (output.includes('Ctrl-C')) break
  }
  expect(output).toMatch(/^Caskade .* is ready/)
  const url = /http:\/\/127\.0\.0\.1:\d+/.exec(output)![0]
  const caskade = (...args: string[]) =>
    run('npx', ['--no-install', '@caskade/server', ...args, '--url', url], { cwd: project, env })
  for (const path of ['/', '/page/index.js']) expect((await fetch(url + path)).status).toBe(200)
  await caskade('put', 'greeting', 'hello')
  expect((await caskade('get', 'greeting')).stdout).toBe('hello')
  process.kill(Number(/process (\d+)/.exec(output)![1]))
  await once(node, 'exit')
})

test('the guide to test clusters runs with node:test, in the oldest and the newest Node', async () => {
  const [, text] = /^```js\n(.*?)^```/ms.exec(readFileSync(join(root, 'docs/guides/test-cluster.md'), 'utf8'))!
  for (const { install, command } of ciCases(
    [runtimes[0]!, runtimes.findLast(({ name }) => name.startsWith('Node'))!],
    0,
  )) {
    install()
    expect(await runProgram(command, 'mjs', text!)).toMatch(/pass 2\n. fail 0/)
  }
})

installedCommandSuite(project, join(project, 'node_modules'))

describe.each([...libraries, ...serverParts])('the installed package %s', (name) => {
  const directory = join(project, 'node_modules', name === 'caskade' ? name : `@caskade/${name}`)

  test('has no test, benchmark or source map without its sources', () => expect(unusableFilesIn(directory)).toEqual([]))
  test('has only the types that its exports lead to', () => expect(unreachableTypesIn(directory)).toEqual([]))
})

test('npm installs no package of the AWS SDK, which is bundled', () => {
  expect(readFileSync(join(project, 'package-lock.json'), 'utf8')).not.toMatch(/@aws-sdk\/|@smithy\//)
})

withStore('minio', (s3) => {
  test.each([
    ['index.js', 'environment', 'as installed'],
    ['index.js', 'profile', 'as installed'],
    ['index.cjs', 'profile', 'as installed'],
    ['index.js', 'profile', 'bundled as CommonJS'],
  ] as const)('%s of @caskade/backup reaches S3 with credentials of the %s, %s', async (entry, location, form) => {
    using home = new TemporaryDirectory()
    const source = join(project, `program${++programsRun}.mjs`)
    writeFileSync(
      source,
      `import { backup, restore } from './node_modules/@caskade/backup/bundle/${entry}'
      import { open } from 'caskade'
      const [target, s3] = ['s3://backups/${programsRun}', { endpoint: '${s3.endpoint}' }]
      open('data').then(async (db) => {
        await db.put('a', 'x'.repeat(600_000)) // large enough for a worker thread
        await backup(db, target, { once: true, encryption: false, s3 })
        await db.close()
        console.log((await restore(target, 'restored', { s3 })).records)
      })`,
    )
    const program = form === 'as installed' ? source : join(home.path, 'program.cjs')
    if (program !== source)
      await run(join(project, 'node_modules/.bin/esbuild'), [
        source,
        '--bundle',
        '--platform=node',
        `--outfile=${program}`,
      ])
    const options = { cwd: home.path, env: userWithCredentials(home.path, location) }
    expect((await run(process.execPath, [program], options)).stdout).toBe('1\n')
  })
})

test('npm refuses to publish from the directory of a package', async () => {
  // pnpm, which started this test, would name itself here.
  const asTyped = { ...env, npm_config_user_agent: undefined }
  for (const path of ['packages/engine', 'apps/server']) {
    const publish = run('npm', ['publish', '--dry-run'], { cwd: join(root, path), env: asTyped })
    await expect(publish).rejects.toThrow('npm run release')
  }
})

describe.each([...ciCases(libraries, -1), ...ciCases(serverParts, 0)])('%s', (name) => {
  const check = (tool: string, ...args: string[]) => {
    return run(join(root, 'node_modules/.bin', tool), [...args, tarballOf(name)])
  }

  test('publint finds nothing', () => check('publint', 'run', '--strict'))
  test('its types fit import and require', () =>
    check('attw', '--profile', libraries.includes(name) ? 'node16' : 'esm-only'))
})
