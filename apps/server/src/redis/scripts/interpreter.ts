import { SliceCopier } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { JsonSettings } from '../../lua/cjson.js'
import { Lua, luaBytesMax, luaType } from '../../lua/lua.js'
import { openSandbox } from '../../lua/sandbox.js'
import { firstScriptKey } from '../command.js'
import type { CommandHost } from '../host/command-host.js'
import type { ReplyWriter } from '../reply-writer.js'
import { lineOf, ResultWriter } from './lua-replies.js'
import { redisLibrary } from './redis-library.js'
import type { Script } from './script-cache.js'
import { type KeyRecorders, ScriptClient, type ScriptRequest } from './script-client.js'
import { undeclaredKey } from './undeclared-keys.js'

/** Between scripts, the stack has the handler of errors and the table of the globals. */
const stack = { handler: 1, globals: 2 }
/** Offsets in the structure `lua_Debug`. */
const debug = { source: 16, line: 20 }
const countKilobytes = 3

/** Compiles and runs scripts. */
export class Interpreter {
  readonly #lua = new Lua()
  readonly #client: ScriptClient
  readonly #copier = new SliceCopier()
  readonly #check: () => void
  /** By SHA-1: the compiled function. */
  readonly #functions = new Map<string, number>()
  #json: JsonSettings | undefined
  /** Where the latest error was raised. */
  #errorLocation = ''
  /** Stays true if an exception has interrupted Lua. */
  #isRunning = false

  /** `check` stops a script by throwing. */
  constructor(node: CommandHost, recorders: KeyRecorders, check: () => void) {
    this.#client = new ScriptClient(node, recorders)
    this.#check = check
    this.#lua.pushFunction(() => this.#recordErrorLocation())
    openSandbox(
      this.#lua,
      redisLibrary(this.#lua, this.#client),
      () => (this.#json ??= new JsonSettings()),
      node.random,
    )
  }

  /** False: a new interpreter must replace this one. That is also the only way to give its memory back. */
  get isReusable(): boolean {
    return !this.#isRunning && !this.#lua.isTainted && this.#lua.memory.length <= luaBytesMax / 4
  }

  get usedBytes(): number {
    return 1024 * this.#lua.c.lua_gc(this.#lua.state, countKilobytes, 0)
  }

  hasCompiled({ sha }: Script): boolean {
    return this.#functions.has(sha)
  }

  /** A syntax error is a `RangeError`. */
  compile({ sha, body }: Script): number {
    const lua = this.#lua
    lua.setInterruptCheck(this.#check)
    const known = this.#functions.get(sha)
    if (known !== undefined) return known
    this.#isRunning = true
    const problem = lua.compile(body, '@user_script') ? undefined : lineOf(lua)
    if (problem === undefined) this.#functions.set(sha, lua.ref())
    else lua.pop()
    this.#isRunning = false
    if (problem !== undefined) throw new RangeError(`Error compiling script (new function): ${problem}`)
    return this.#functions.get(sha)!
  }

  /** Writes the result of the script, or its error. If this throws, the caller must take its writes back. */
  run(script: Script, request: ScriptRequest, now: number, out: ReplyWriter): void {
    const lua = this.#lua
    const client = this.#client
    const { args, keyCount } = request
    const compiled = this.compile(script)
    this.#isRunning = true
    this.#json = undefined
    client.begin(request, now)
    this.#setList('KEYS', args, firstScriptKey, keyCount)
    this.#setList('ARGV', args, firstScriptKey + keyCount, args.count - firstScriptKey - keyCount)
    lua.pushRef(compiled)
    client.node.lastMonotonicMs = client.node.monotonic()
    if (lua.c.lua_pcall(lua.state, 0, 1, stack.handler) === 0)
      new ResultWriter(lua, out, client.out.protocol, client.node.limits.outputBytesMax).write()
    else {
      out.error(`${this.#errorText()} script: ${script.sha}, on ${this.#errorLocation}.`)
      lua.top = stack.globals
    }
    client.out.clear()
    this.#isRunning = false
    if (client.needsTransaction) throw undeclaredKey(request.context.store)
  }

  #setList(name: string, args: CommandArguments, first: number, count: number): void {
    const lua = this.#lua
    lua.pushName(name)
    lua.pushTable(count)
    for (let i = 0; i < count; i++) {
      lua.pushBytes(args.bytes, args.start(first + i), args.end(first + i), this.#copier)
      lua.setElement(i + 1)
    }
    lua.setPair()
  }

  /** The line that has raised the error, or has called the library function that did. */
  #recordErrorLocation(): 1 {
    const lua = this.#lua
    const { c, state, scratch } = lua
    lua.pushName('Sl')
    const sourceAndLine = lua.stringStart(-1)
    for (let level = 1; level <= 2 && c.lua_getstack(state, level, scratch) !== 0; level++) {
      c.lua_getinfo(state, sourceAndLine, scratch)
      const source = lua.memory.readInt32LE(scratch + debug.source)
      const line = lua.memory.readInt32LE(scratch + debug.line)
      this.#errorLocation = `${lua.memory.toString('latin1', source, source + 256).split('\0', 1)[0]}:${line}`
      if (line >= 0) break
    }
    lua.pop()
    return 1
  }

  /** Of the error at the top. */
  #errorText(): string {
    const lua = this.#lua
    const type = lua.type(-1)
    if (type === luaType.table && lua.pushField('err', luaType.string)) return lineOf(lua)
    if (type === luaType.string || type === luaType.number) return `ERR ${lineOf(lua)}`
    if (type === luaType.boolean) return `ERR ${lua.boolean(-1)}`
    return type === luaType.nil ? 'ERR nil' : 'ERR unknown error'
  }
}
