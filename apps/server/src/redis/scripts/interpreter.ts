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

/** Indexes of the two values that stay on the Lua stack between scripts: the error handler and the globals table. */
const stack = { handler: 1, globals: 2 }
/** Field offsets in the C structure `lua_Debug`. */
const debug = { source: 16, line: 20 }
const countKilobytes = 3

/**
 * Compiles and runs scripts. Owns one sandboxed Lua state, and the functions compiled in it.
 *
 * `Scripts` creates the interpreter on demand, and runs one script at a time. An exception that interrupts Lua leaves
 * the state unusable, so the caller must check `isReusable` after every call.
 */
export class Interpreter {
  readonly #lua = new Lua()
  readonly #client: ScriptClient
  readonly #copier = new SliceCopier()
  readonly #check: () => void
  /** Lua references to the compiled scripts, by SHA-1. */
  readonly #functions = new Map<string, number>()
  #json: JsonSettings | undefined
  /** Source and line at which the latest Lua error was raised. */
  #errorLocation = ''
  /** Whether Lua is running. Stays true if an exception has interrupted it. */
  #isRunning = false

  /** `check` is called periodically while Lua runs, and aborts the script by throwing. */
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

  /**
   * Whether the interpreter can run another script. It must be replaced if it was interrupted, if a script changed
   * state that later scripts could observe, or if it has grown large, since only replacing it releases its memory.
   */
  get isReusable(): boolean {
    return !this.#isRunning && !this.#lua.isTainted && this.#lua.memory.length <= luaBytesMax / 4
  }

  get usedBytes(): number {
    return 1024 * this.#lua.c.lua_gc(this.#lua.state, countKilobytes, 0)
  }

  hasCompiled({ sha }: Script): boolean {
    return this.#functions.has(sha)
  }

  /**
   * Compiles a script unless it is already compiled, and returns its Lua reference. Throws a `RangeError` for a syntax
   * error.
   */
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

  /**
   * Runs a script, and writes its result or error to the reply. If this method throws, the caller must roll back the
   * script's writes.
   */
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

  /**
   * The Lua error handler. Records the line that raised the error, or that called the library function that raised it.
   */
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

  /** Returns the reply text for the error at the top of the Lua stack. */
  #errorText(): string {
    const lua = this.#lua
    const type = lua.type(-1)
    if (type === luaType.table && lua.pushField('err', luaType.string)) return lineOf(lua)
    if (type === luaType.string || type === luaType.number) return `ERR ${lineOf(lua)}`
    if (type === luaType.boolean) return `ERR ${lua.boolean(-1)}`
    return type === luaType.nil ? 'ERR nil' : 'ERR unknown error'
  }
}
