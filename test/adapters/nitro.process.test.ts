import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@caskade/loadgen/testing'
import { open } from 'caskade'
import { expect, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { installed } from './installed.js'

const caskade = fileURLToPath(new URL('../../../packages/caskade', import.meta.url))

const visits = `export default defineEventHandler(async () => {
  const storage = useStorage('data')
  const visits = ((await storage.getItem('visits')) ?? 0) + 1
  await storage.setItem('visits', visits)
  return String(visits)
})`

test('`nitro dev` keeps its items in the directory, also after a reload', async () => {
  const modules = await installed('nitropack@2.14.0')
  using project = new TemporaryDirectory()
  const inside = (name: string) => join(project.path, name)
  const write = (name: string, text: string) => {
    mkdirSync(dirname(inside(name)), { recursive: true })
    writeFileSync(inside(name), text)
  }
  // Copies: Nitro imports the driver from where it is installed itself, and takes a link to the workspace for source of the app.
  cpSync(modules, inside('node_modules'), { recursive: true, verbatimSymlinks: true })
  for (const name of ['package.json', 'dist'])
    cpSync(join(caskade, name), inside(`node_modules/caskade/${name}`), { recursive: true })
  symlinkSync(join(caskade, 'node_modules/@caskade'), inside('node_modules/@caskade'))
  write('package.json', '{ "type": "module" }')
  write(
    'nitro.config.mjs',
    `export default { compatibilityDate: '2025-01-01', srcDir: 'server', storage: { data: { driver: 'caskade/unstorage', base: './storage' } } }`,
  )
  write('server/routes/visits.js', visits)
  write('server/routes/name.js', `export default defineEventHandler(() => 'first')`)

  const [port] = await freePorts(1)
  const command = ['node_modules/nitropack/dist/cli/index.mjs', 'dev', '--host', '127.0.0.1', '--port', String(port)]
  const server = spawn(process.execPath, command, { cwd: project.path, env: { PATH: process.env.PATH } })
  const exited = once(server, 'exit')
  let output = ''
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (text) => (output += text))
  const get = async (path: string) => (await fetch(`http://127.0.0.1:${port}/${path}`)).text()
  const serves = (name: string) =>
    vi.waitFor(async () => expect(await get('name'), output).toBe(name), { timeout: 240_000, interval: 200 })
  try {
    await serves('first')
    expect([await get('visits'), await get('visits')], output).toEqual(['1', '2'])
    write('server/routes/name.js', `export default defineEventHandler(() => 'second')`)
    await serves('second')
    expect(await get('visits'), output).toBe('3')
  } finally {
    server.kill('SIGKILL')
    await exited
  }
  await using db = await open(inside('storage'))
  expect(await db.get('visits')).toBe('3')
}, 900_000)
