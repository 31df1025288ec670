import { Buffer } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { LimitError } from '@caskade/engine'
import { withLoopChecks } from './loop-checks.js'

/** TypeScript has these types only together with those of browsers. */
declare const WebAssembly: {
  Module: { new (bytes: Uint8Array): object; imports(module: object): { name: string }[] }
  Instance: new (module: object, imports: object) => { exports: unknown }
}

type CFunction = (...numbers: number[]) => number

// biome-ignore format: a list of names
type CName =
  | `lua_${'call' | 'checkstack' | 'concat' | 'createtable' | 'error' | 'gc' | 'getinfo' | 'getstack' | 'gettop' | 'insert'}`
  | `lua_${'isnumber' | 'next' | 'objlen' | 'pcall' | 'rawget' | 'rawgeti' | 'rawset' | 'rawseti' | 'replace'}`
  | `lua_${'setmetatable' | 'settop' | 'setupvalue' | 'type'}`
  | `lua_push${'boolean' | 'cclosure' | 'lightuserdata' | 'lstring' | 'nil' | 'number' | 'value'}`
  | `lua_to${'boolean' | 'cfunction' | 'integer' | 'lstring' | 'number' | 'pointer'}`
  | `luaL_${'argerror' | 'checklstring' | 'checknumber' | 'checktype' | 'loadbuffer' | 'newstate' | 'ref' | 'where'}`
  | `luaopen_${'base' | 'math' | 'string' | 'table'}`
  | 'malloc' | 'free' | 'setThrew' | 'stackSave' | 'stackRestore' | 'emscripten_stack_init' | '__wasm_call_ctors'

interface Exports extends Record<CName, CFunction> {
  memory: { buffer: ArrayBuffer; grow(pages: number): number }
  __indirect_function_table: { get(at: number): CFunction; set(at: number, to: CFunction): void; grow: CFunction }
}

/** As in C: its arguments are on the stack, and it returns how many results it has pushed. */
export type LuaFunction = (lua: Lua) => number
export type Library = Record<string, LuaFunction | number | string | boolean | null>

/** The only userdata that scripts can have is `cjson.null`. */
export const luaType = { nil: 0, boolean: 1, null: 2, number: 3, string: 4, table: 5, function: 6 } as const
export const registryIndex = -10_000
export const globalsIndex = -10_002

/** A script has reached a limit. Lua cannot catch it. */
export class ScriptLimitError extends LimitError {
  constructor(problem: string) {
    super(`The script has changed nothing: ${problem}`)
  }
}

/** All memory of an interpreter. */
export const luaBytesMax = 128 * 1024 * 1024
export const outOfMemory = () => new ScriptLimitError(`it needs more than ${luaBytesMax} bytes of memory`)

/** Work is counted in rounds of loops. So many take about 0.1 ms. */
export const workPerCheck = 20_000
/** No script that works less is stopped, however long the process has to wait for a processor. */
const uncheckedWork = 10 * workPerCheck
const pageBytes = 65_536
const scratchBytes = 65_536
/** Only `os.clock` uses this import, and scripts do not have it. */
const checkImport = '_emscripten_get_now_is_monotonic'
/** Thrown for `longjmp` of C, with which Lua raises its errors. */
const longJump = Symbol('longjmp')
/** `(module (func (export "f") (import "e" "f") (param i32) (result i32)))`: C can only point to functions of a module. */
const adapterHex = '0061736d0100000001060160017f017f02070101650166000007050101660000'

let modules: { interpreter: object; adapter: object } | undefined

function compileModules() {
  const require = createRequire(import.meta.url)
  const path = require.resolve('wasmoon-lua5.1/dist/liblua5.1.wasm')
  return {
    interpreter: new WebAssembly.Module(withLoopChecks(readFileSync(path), checkImport)),
    adapter: new WebAssembly.Module(Buffer.from(adapterHex, 'hex')),
  }
}

/**
 * The interpreter of Lua 5.1 in WebAssembly, with a memory of its own and no access to the system. Indexes are those of its
 * stack: https://www.lua.org/manual/5.1/manual.html#3. Text is latin1. After an `Error` has passed through it, it must not be
 * used any more.
 */
export class Lua {
  /** The C API. */
  readonly c: Exports
  /** The coroutine that runs: the first argument of the functions of `c`. */
  state: number
  /** All its memory. Each call that allocates may replace it. */
  memory: Buffer
  /** A script has changed a setting that later scripts would notice. */
  isChanged = false
  /** Room for a short string or a structure of C. */
  readonly scratch: number
  #check = () => {}
  /** By all scripts so far. Loops are counted in steps of `workPerCheck`. */
  workDone = 0
  #nextCheckAt = 0

  constructor() {
    modules ??= compileModules()
    const imports: Record<string, unknown> = this.#imports()
    for (const { name } of WebAssembly.Module.imports(modules.interpreter))
      imports[name] ??= () => {
        throw new Error(`the Lua interpreter has called ${name}`)
      }
    const { exports } = new WebAssembly.Instance(modules.interpreter, { env: imports, wasi_snapshot_preview1: imports })
    this.c = exports as Exports
    this.memory = Buffer.from(this.c.memory.buffer)
    this.c.emscripten_stack_init()
    this.c.__wasm_call_ctors()
    this.scratch = this.c.malloc(scratchBytes)
    this.state = this.c.luaL_newstate()
  }

  /** What code from the compiler Emscripten needs. */
  #imports() {
    const called: CFunction[] = []
    return {
      [checkImport]: () => {
        this.work(workPerCheck)
        return workPerCheck
      },
      // An error number: there are no environment variables.
      environ_sizes_get: () => 1,
      emscripten_memcpy_js: (to: number, from: number, length: number) => {
        this.work(length >>> 4)
        this.memory.copyWithin(to, from, from + length)
      },
      emscripten_resize_heap: (needed: number) => {
        if (needed >>> 0 > luaBytesMax) throw outOfMemory()
        const added = Math.min(1.5 * needed, luaBytesMax) - this.memory.length
        this.c.memory.grow(Math.ceil(added / pageBytes))
        this.memory = Buffer.from(this.c.memory.buffer)
        return 1
      },
      _emscripten_throw_longjmp: () => {
        throw longJump
      },
      invoke_vii: (pointer: number, first: number, second: number) => {
        const { c, state } = this
        const stack = c.stackSave()
        called[pointer] ??= c.__indirect_function_table.get(pointer)
        try {
          called[pointer](first, second)
        } catch (error) {
          if (error !== longJump) throw error
          this.work(1000)
          c.stackRestore(stack)
          c.setThrew(1, 0)
        }
        this.state = state
      },
    }
  }

  /** From now on `check` is called regularly during long work. It stops the work by throwing. */
  watch(check: () => void): void {
    this.#check = check
    this.#nextCheckAt = this.workDone + uncheckedWork
  }

  /** Counts work that was done outside of the interpreter. */
  work(rounds: number): void {
    this.workDone += rounds
    if (this.workDone < this.#nextCheckAt) return
    this.#nextCheckAt = this.workDone + workPerCheck
    this.#check()
  }

  // Reading

  get top(): number {
    return this.c.lua_gettop(this.state)
  }

  set top(index: number) {
    this.c.lua_settop(this.state, index)
  }

  type(index: number): number {
    return this.c.lua_type(this.state, index)
  }

  /** The argument is nil or missing. */
  isAbsent(index: number): boolean {
    return this.type(index) <= luaType.nil
  }

  boolean(index: number): boolean {
    return this.c.lua_toboolean(this.state, index) !== 0
  }

  number(index: number): number {
    return this.c.lua_tonumber(this.state, index)
  }

  /** Where a string is in `memory`. A number becomes a string first. 0 for other values. */
  stringStart(index: number): number {
    return this.c.lua_tolstring(this.state, index, this.scratch)
  }

  /** Read it directly after `stringStart`. */
  get stringLength(): number {
    return this.memory.readInt32LE(this.scratch)
  }

  /** Of a string or a number. */
  text(index: number): string | undefined {
    const start = this.stringStart(index)
    if (start === 0) return undefined
    this.work(50 + this.stringLength)
    return this.memory.toString('latin1', start, start + this.stringLength)
  }

  textArgument(index: number): string {
    this.c.luaL_checklstring(this.state, index, 0)
    return this.text(index)!
  }

  numberArgument(index: number): number {
    return this.c.luaL_checknumber(this.state, index)
  }

  integerArgument(index: number, ifAbsent?: number): number {
    return ifAbsent !== undefined && this.isAbsent(index) ? ifAbsent : Math.trunc(this.numberArgument(index))
  }

  // Pushing

  pop(count = 1): void {
    this.top = -count - 1
  }

  /** Makes room for a few more values. */
  growStack(): void {
    this.work(20)
    if (this.c.lua_checkstack(this.state, 5) === 0) this.fail('stack overflow')
  }

  /** `undefined` is nil, and `null` is `cjson.null`. Returns 1, the number of results of a function that ends with it. */
  push(value: string | number | boolean | null | undefined): 1 {
    const { c, state } = this
    if (typeof value === 'number') c.lua_pushnumber(state, value)
    else if (typeof value === 'boolean') c.lua_pushboolean(state, Number(value))
    else if (value === undefined) c.lua_pushnil(state)
    else if (value === null) c.lua_pushlightuserdata(state, 0)
    else if (value.length > 32) this.pushBytes(Buffer.from(value, 'latin1'), 0, value.length)
    else {
      for (let i = 0; i < value.length; i++) this.memory[this.scratch + i] = value.charCodeAt(i)
      c.lua_pushlstring(state, this.scratch, value.length)
    }
    return 1
  }

  /** Replaces an argument. */
  replace(index: number, value: string | number): void {
    this.push(value)
    this.c.lua_replace(this.state, index)
  }

  pushBytes(bytes: Buffer, start: number, end: number): void {
    const length = end - start
    const at = length <= scratchBytes ? this.scratch : this.c.malloc(length)
    const { memory } = this
    if (length > 32) bytes.copy(memory, at, start, end)
    else for (let i = 0; i < length; i++) memory[at + i] = bytes[start + i]!
    this.c.lua_pushlstring(this.state, at, length)
    if (at !== this.scratch) this.c.free(at)
  }

  pushCopy(index: number): void {
    this.c.lua_pushvalue(this.state, index)
  }

  pushFunction(run: LuaFunction): void {
    const f = (state: number) => {
      this.state = state
      this.work(50)
      return run(this)
    }
    const table = this.c.__indirect_function_table
    const pointer = table.grow(1)
    table.set(pointer, (new WebAssembly.Instance(modules!.adapter, { e: { f } }).exports as { f: CFunction }).f)
    this.c.lua_pushcclosure(this.state, pointer, 0)
  }

  /** Pushes the function of a program, or returns false and pushes the syntax error. */
  compile(source: string, name: string): boolean {
    // Lua does not check compiled programs, which begin with this character.
    if (source.startsWith('\x1b')) return this.compile(` ${source}`, name)
    const { c, state } = this
    this.push(source)
    this.push(name)
    const status = c.luaL_loadbuffer(state, this.stringStart(-2), source.length, this.stringStart(-1))
    c.lua_replace(state, -3)
    this.pop()
    return status === 0
  }

  /** Pops a value and keeps it for ever. `pushKept` takes the number that it returns. */
  keep(): number {
    return this.c.luaL_ref(this.state, registryIndex)
  }

  pushKept(kept: number): void {
    this.pushElement(registryIndex, kept)
  }

  // Tables, without metamethods

  pushTable(elements = 0): void {
    this.c.lua_createtable(this.state, elements, 0)
  }

  pushElement(table: number, position: number): void {
    this.c.lua_rawgeti(this.state, table, position)
  }

  /** Pops a value into the table below it. */
  setElement(position: number): void {
    this.c.lua_rawseti(this.state, -2, position)
  }

  /** Pops a key and a value into the table below them. */
  setPair(): void {
    this.c.lua_rawset(this.state, -3)
  }

  readonly #names = new Map<string, number>()

  /** As `push`, but faster, for text that does not come from scripts. */
  pushName(name: string): void {
    let kept = this.#names.get(name)
    if (kept === undefined) {
      this.push(name)
      kept = this.keep()
      this.#names.set(name, kept)
    }
    this.pushKept(kept)
  }

  /** Pushes a field of the table at the top if it has this type. */
  pushField(name: string, type: number): boolean {
    this.pushName(name)
    this.c.lua_rawget(this.state, -2)
    if (this.type(-1) === type) return true
    this.pop()
    return false
  }

  /** Pops a value into the table below it. */
  setField(name: string): void {
    this.pushName(name)
    this.c.lua_insert(this.state, -2)
    this.setPair()
  }

  /** Of the table at the top. */
  setFields(library: Library): void {
    for (const [name, value] of Object.entries(library)) {
      if (typeof value === 'function') this.pushFunction(value)
      else this.push(value)
      this.setField(name)
    }
  }

  /** Replaces a function of C in the table at the top. `run` may change the arguments before it calls `original`. */
  wrap(name: string, run: (original: () => number) => number): void {
    this.pushField(name, luaType.function)
    const inner = this.c.__indirect_function_table.get(this.c.lua_tocfunction(this.state, -1))
    const original = () => inner(this.state)
    this.pop()
    this.setFields({ [name]: () => run(original) })
  }

  /** For each pair of the table at the top, calls `visit` with the key at -2 and the value at -1. Returns their number. */
  forEachPair(visit?: (position: number) => void): number {
    let count = 0
    for (this.push(undefined); this.c.lua_next(this.state, -2) !== 0; this.pop()) {
      this.work(10)
      visit?.(count)
      count++
    }
    return count
  }

  /** How many pairs the table at the top has, and its highest key: NaN if one is no whole number from 1. */
  measureTable(): { count: number; highest: number } {
    let highest = 0
    const count = this.forEachPair(() => {
      const key = this.type(-2) === luaType.number ? this.number(-2) : 0
      highest = Math.max(highest, Number.isInteger(key) && key >= 1 ? key : Number.NaN)
    })
    return { count, highest }
  }

  // Errors that scripts can catch

  /** The value at the top is the error. */
  raise(): never {
    return this.c.lua_error(this.state) as never
  }

  /** The error begins with the line of the caller. */
  fail(message: string): never {
    this.c.luaL_where(this.state, 1)
    this.push(message)
    this.c.lua_concat(this.state, 2)
    return this.raise()
  }

  badArgument(index: number, message: string): never {
    this.push(message)
    return this.c.luaL_argerror(this.state, index, this.stringStart(-1)) as never
  }
}
