import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { RespClient } from '@caskade/loadgen/testing'
import { TemporaryDirectory } from '../support/temporary-directory.js'

export const root: string = fileURLToPath(new URL('../../..', import.meta.url))
export const listPath: string = join(root, 'test/interface/interface.txt')

export const listedInterface = (): string[] => readFileSync(listPath, 'utf8').trimEnd().split('\n')

/** The absolute directories of the published packages. */
export const packagesOf = (checkout: string): string[] =>
  ['packages', 'apps']
    .flatMap((parent) => readdirSync(join(checkout, parent)).map((name) => join(checkout, parent, name)))
    .filter((directory) => existsSync(join(directory, 'package.json')))

const load = (...path: string[]) => import(pathToFileURL(join(...path)).href)

/** All that programs can use of a built checkout, which may be that of the last release: one line for each thing. */
export async function interfaceOf(checkout: string): Promise<string[]> {
  const parts = [exportsOf, methodsOfStores, commandLineOf, eventsOf, portsOf]
  const lines: string[] = []
  for (const part of parts) for await (const line of part(checkout)) lines.push(line)
  return [...new Set(lines)].sort()
}

const isPromised = (entry: string) => entry !== './package.json' && !entry.startsWith('./internal')

export async function* exportsOf(checkout: string): AsyncGenerator<string> {
  for (const directory of packagesOf(checkout)) {
    const manifest = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
    if (manifest.private) continue
    const { name, exports, publishConfig, bin = {} } = manifest
    for (const command of Object.keys(bin)) yield `program ${command}`
    for (const entry of Object.keys(publishConfig?.exports ?? exports).filter(isPromised)) {
      const module = name + entry.slice(1)
      for (const type of declaredNames(join(directory, exports[entry].types))) yield `export ${module} ${type}`
      for (const [key, value] of Object.entries(await load(directory, exports[entry].default))) {
        yield `export ${module} ${key}`
        const { prototype } = Object(value)
        for (const method of methodsOf(prototype)) yield `method ${module} ${key}.${method}`
      }
    }
  }
}

/** What a file of types exports, as the compiler writes it. */
function declaredNames(path: string): string[] {
  const text = readFileSync(path, 'utf8')
  const all = (pattern: RegExp) => Array.from(text.matchAll(pattern), (match) => match[1]!)
  return [
    ...all(/^export (?:declare )?(?:abstract )?(?:interface|type|class|function|const) (\w+)/gm),
    ...all(/^export (?:type )?\{([^}]*)\}/gm).flatMap((names) => names.match(/\w+(?=\s*(?:,|$))/g) ?? []),
    ...all(/^export (?:type )?\* from '(\.[^']+)\.js'/gm).flatMap((from) =>
      declaredNames(join(dirname(path), `${from}.d.ts`)),
    ),
  ]
}

/** Also inherited ones, but not those of JavaScript and Node. */
function methodsOf(object: object | null | undefined): string[] {
  if (!object || ['Object', 'Error', 'Iterator', 'EventEmitter'].includes(object.constructor.name)) return []
  const own = Object.getOwnPropertyNames(object).filter((name) => !/^(_|constructor$)/.test(name))
  return [...own, ...methodsOf(Object.getPrototypeOf(object))]
}

/** Their classes are not exported, and have more methods than their interfaces. */
async function* methodsOfStores(checkout: string): AsyncGenerator<string> {
  for (const [name, opener, type] of [
    ['engine', 'openStore', 'store'],
    ['caskade', 'open', 'database'],
  ] as const) {
    const built = join(checkout, 'packages', name, 'dist')
    using directory = new TemporaryDirectory()
    const store = await (await load(built, 'index.js'))[opener](directory.path)
    const methods = methodsOf(store)
    await store.close()
    const types = readFileSync(join(built, globSync(`{.,interface}/${type}.d.ts`, { cwd: built })[0]!), 'utf8')
    for (const method of methods)
      if (new RegExp(`^ +(readonly ${method}\\b|${method}[(<])`, 'm').test(types)) yield `method ${opener}() ${method}`
  }
}

interface Command {
  name(): string
  aliases(): string[]
  commands: Command[]
  options: { long?: string; short?: string }[]
}

async function* commandLineOf(checkout: string): AsyncGenerator<string> {
  const built = join(checkout, 'apps/server/dist')
  function* linesOf(command: Command, before: string): Generator<string> {
    for (const name of [command.name(), ...command.aliases()]) {
      yield `command ${before}${name}`
      // It has all flags.
      if (name === 'print') continue
      for (const flag of command.options.flatMap(({ long, short }) => [long, short]))
        if (flag !== undefined) yield `flag ${before}${name} ${flag}`
      for (const inner of command.commands) yield* linesOf(inner, `${before}${name} `)
    }
  }
  const { createProgram } = await load(built, 'cli/program.js')
  yield* linesOf(
    createProgram({ out: process.stdout, err: process.stderr }, {}, () => {}),
    '',
  )
  const { settings, variableOf } = await load(built, 'config/settings.js')
  for (const { name, type } of settings) {
    yield `setting ${name} ${variableOf(name)}`
    for (const value of type.oneOf ?? []) yield `setting ${name}: ${value}`
  }
}

async function* eventsOf(checkout: string): AsyncGenerator<string> {
  const path = join(checkout, 'apps/server/dist/log/event-table.js')
  const { eventTable } = (await load(path)) as { eventTable: Record<string, { event: string }[]> }
  for (const { event } of Object.values(eventTable).flat()) yield `log event ${event}`
}

type Paths = Record<string, Record<string, { parameters?: { in: string; name: string }[] }>>

async function* portsOf(checkout: string): AsyncGenerator<string> {
  for (const store of ['lsm', 'bitcask']) yield* portsOfNode(checkout, store)
}

async function* portsOfNode(checkout: string, store: string): AsyncGenerator<string> {
  using directory = new TemporaryDirectory()
  const { startNode } = await load(checkout, 'apps/server/dist/index.js')
  const node = await startNode({
    dataDir: directory.path,
    store,
    respPort: 0,
    httpPort: 0,
    peerPort: 0,
    partitions: 16,
  })
  try {
    const get = (path: string) => fetch(`http://127.0.0.1:${node.http.port}${path}`)
    const { paths } = (await (await get('/openapi.json')).json()) as { paths: Paths }
    yield 'route GET /openapi.json'
    for (const [path, methods] of Object.entries(paths))
      for (const [method, { parameters = [] }] of Object.entries(methods)) {
        const route = `route ${method.toUpperCase()} ${path}`
        yield route
        for (const { name } of parameters.filter((parameter) => parameter.in === 'query')) yield `${route} ?${name}`
      }
    const client = await RespClient.connect(node.resp.port)
    const commands = await client.call('COMMAND', 'LIST')
    client.close()
    for (const [name] of commands.matchAll(/^[a-z][^\r]*/gm)) yield `redis ${name}`
    const metrics = await (await get('/metrics')).text()
    for (const [, nameAndType] of metrics.matchAll(/^# TYPE (caskade_.*)$/gm)) yield `metric ${nameAndType}`
  } finally {
    await node.close()
  }
}
