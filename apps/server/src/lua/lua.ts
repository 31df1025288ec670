import { Buffer } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { LimitError, SliceCopier } from '@caskade/engine'
import { requireSpareFiles } from '@caskade/engine/internal'
import { installedAsset } from '../installed-files.js'
import { withLoopChecks } from './loop-checks.js'
import { blackBit, callLayout, stateLayout, stringLayout, tableLayout, valueLayout } from './memory-layout.js'
import { withLongerHashes } from './string-hash.js'

/** Declared here because TypeScript provides the WebAssembly types only with its browser libraries. */
declare const WebAssembly: {
  Module: { new (bytes: Uint8Array): object; imports(module: object): { name: string }[] }
  Instance: new (module: object, imports: object) => { exports: unknown }
}

type CFunction = (...numbers: number[]) => number

// biome-ignore format: a list of names
type CName =
  | `lua_${'call' | 'checkstack' | 'concat' | 'createtable' | 'error' | 'gc' | 'getinfo' | 'getstack' | 'gettop' | 'insert'}`
  | `lua_${'isnumber' | 'next' | 'objlen' | 'pcall' | 'rawget' | 'rawgeti' | 'rawset' | 'rawseti' | 'replace'}`
  | `lua_${'setmetatable' | 'setupvalue' | 'type'}`
  | `lua_push${'cclosure' | 'lstring' | 'value'}`
  | `lua_to${'boolean' | 'cfunction' | 'integer' | 'lstring' | 'number' | 'pointer'}`
  | `luaL_${'argerror' | 'checklstring' | 'checknumber' | 'checktype' | 'loadbuffer' | 'newstate' | 'ref' | 'where'}`
  | `luaopen_${'base' | 'math' | 'string' | 'table'}`
  | 'malloc' | 'free' | 'setThrew' | 'stackSave' | 'stackRestore' | 'emscripten_stack_init' | '__wasm_call_ctors'

interface Exports extends Record<CName, CFunction> {
  memory: { buffer: ArrayBuffer; grow(pages: number): number }
  __indirect_function_table: { get(at: number): CFunction; set(at: number, to: CFunction): void; grow: CFunction }
}

/**
 * A host function that Lua can call. As in the C API, it reads its arguments from the stack, and returns the number of
 * results that it has pushed.
 */
export type LuaFunction = (lua: Lua) => number
export type Library = Record<string, LuaFunction | number | string | boolean | null>

/** A decoder that pushes its next value onto the Lua stack on each call. */
export interface ValueSource {
  pushValue(): void
}

/**
 * Lua's type codes. `null` stands for light userdata, because `cjson.null` is the only userdata that scripts can
 * obtain.
 */
export const luaType = { nil: 0, boolean: 1, null: 2, number: 3, string: 4, table: 5, function: 6 } as const
const registryIndex = -10_000
export const globalsIndex = -10_002

/** Thrown when a script exceeds a limit. Lua's `pcall` cannot catch it. */
export class ScriptLimitError extends LimitError {
  constructor(problem: string) {
    super(`The script has changed nothing: ${problem}`)
  }
}

/** Maximum size of an interpreter's entire memory. */
export const luaBytesMax = 128 * 1024 * 1024
export const outOfMemory = () => new ScriptLimitError(`it needs more than ${luaBytesMax} bytes of memory`)

/** Units of work between two interrupt checks, about 0.1 ms. One unit is one loop iteration in the interpreter. */
export const workPerCheck = 20_000
/**
 * Number of interpreter loop iterations before a script's first interrupt check. A script that does less work is never
 * interrupted, however long the process waits for a CPU.
 */
const uncheckedWork = 10 * workPerCheck
const pageBytes = 65_536
const scratchBytes = 65_536
/** `writeText` copies text up to this length with a loop. For longer text, `Buffer.write` is faster. */
const shortTextMax = 64
/**
 * `beginList` collects a list's first elements on the Lua stack before it creates their table. It stops collecting when
 * the stack holds this many values.
 */
const gatheredTopMax = 128
/**
 * The WebAssembly import that is repurposed as the interrupt check in the interpreter's loops. Its only other user is
 * `os.clock`, which scripts cannot call.
 */
const checkImport = '_emscripten_get_now_is_monotonic'
/** The exception that emulates C's `longjmp`, with which Lua raises its errors. */
const longJump = Symbol('longjmp')
/**
 * A module that re-exports a JavaScript function, because a C function pointer can refer only to a WebAssembly
 * function:
 * `(module (func (export "f") (import "e" "f") (param i32) (result i32)))`
 */
const adapterHex = '0061736d0100000001060160017f017f02070101650166000007050101660000'

export function writeText(text: string, bytes: Buffer, at: number): void {
  if (text.length > shortTextMax) bytes.write(text, at, 'latin1')
  else for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i)
}

let modules: { interpreter: object; adapter: object } | undefined

function instantiate(interpreter: object, imports: Record<string, unknown>): unknown {
  try {
    return new WebAssembly.Instance(interpreter, { env: imports, wasi_snapshot_preview1: imports }).exports
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause
    throw new RangeError(
      'Lua cannot start: V8 could not reserve address space for WebAssembly. Raise ulimit -v (LimitAS in systemd), ' +
        'or start the node with NODE_OPTIONS=--disable-wasm-trap-handler',
      { cause },
    )
  }
}

const readInterpreter = installedAsset('lua', () =>
  readFileSync(createRequire(import.meta.url).resolve('wasmoon-lua5.1/dist/liblua5.1.wasm')),
)

function compileModules() {
  if (typeof WebAssembly === 'undefined')
    throw new RangeError('Lua needs WebAssembly: start the node without --jitless')
  requireSpareFiles('load the Lua interpreter')
  return {
    interpreter: new WebAssembly.Module(withLoopChecks(withLongerHashes(readInterpreter()), checkImport)),
    adapter: new WebAssembly.Module(Buffer.from(adapterHex, 'hex')),
  }
}

/**
 * A Lua 5.1 interpreter in WebAssembly, with its own memory and no access to the system. `Interpreter` owns the
 * instance, and the script libraries use it like the C API: an index is a stack index
 * (https://www.lua.org/manual/5.1/manual.html#3), and text is latin1.
 *
 * A JavaScript `Error` that unwinds through the interpreter leaves it inconsistent, so the instance must then be
 * discarded.
 *
 * A call into WebAssembly costs more than most C API operations, so operations that do not allocate access Lua's memory
 * directly.
 */
export class Lua {
  /** The Lua C API, as exported by the WebAssembly instance. */
  readonly c: Exports
  /** Address of the running coroutine's `lua_State`, which is the first argument of the C API functions. */
  state: number
  /** The interpreter's linear memory. Any call that allocates may replace this buffer. */
  memory: Buffer
  /** A view of `memory`, which is replaced whenever `memory` is. */
  view: DataView
  /** Length in bytes of the string whose address `stringStart` returned last. */
  stringLength = 0
  /**
   * Whether a script has changed state that later scripts could observe, so that the interpreter must not be reused.
   */
  isTainted = false
  /** Address of a scratch area in `memory`, for a short string or a C struct. */
  readonly scratch: number
  readonly #copier = new SliceCopier()
  /** The host functions registered by `pushFunction`, by C function pointer. */
  readonly #functions = new Map<number, LuaFunction>()
  #check = () => {}
  /** Total work done by all scripts so far. The interpreter's loop iterations are added in steps of `workPerCheck`. */
  workDone = 0
  #nextCheckAt = 0

  constructor() {
    modules ??= compileModules()
    const imports: Record<string, unknown> = this.#imports()
    for (const { name } of WebAssembly.Module.imports(modules.interpreter))
      imports[name] ??= () => {
        throw new Error(`the Lua interpreter called the unsupported function ${name}`)
      }
    const exports = instantiate(modules.interpreter, imports)
    // Make a copy of the exports the prototype of `c`, because V8 compiles a prototype's properties to constants. V8
    // stores the original exports object as a hash table, which is slower to access.
    this.c = Object.create({ ...(exports as Exports) })
    this.memory = Buffer.from(this.c.memory.buffer)
    this.view = new DataView(this.c.memory.buffer)
    this.c.emscripten_stack_init()
    this.c.__wasm_call_ctors()
    this.scratch = this.c.malloc(scratchBytes)
    this.state = this.c.luaL_newstate()
  }

  /** Returns the JavaScript functions that the interpreter's WebAssembly module, built with Emscripten, imports. */
  #imports() {
    const called: CFunction[] = []
    return {
      [checkImport]: () => {
        this.addWork(workPerCheck)
        return workPerCheck
      },
      // Return an error number, because the interpreter has no environment variables.
      environ_sizes_get: () => 1,
      emscripten_memcpy_js: (to: number, from: number, length: number) => {
        this.addWork(length >>> 4)
        this.memory.copyWithin(to, from, from + length)
      },
      emscripten_resize_heap: (needed: number) => {
        if (needed >>> 0 > luaBytesMax) throw outOfMemory()
        const added = Math.min(1.5 * needed, luaBytesMax) - this.memory.length
        this.c.memory.grow(Math.ceil(added / pageBytes))
        this.memory = Buffer.from(this.c.memory.buffer)
        this.view = new DataView(this.c.memory.buffer)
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
          this.addWork(1000)
          c.stackRestore(stack)
          c.setThrew(1, 0)
        }
        this.state = state
      },
    }
  }

  /**
   * Sets the function that can interrupt a long-running script by throwing. `check` is first called after
   * `uncheckedWork` more loop iterations of the interpreter, and periodically from then on.
   */
  setInterruptCheck(check: () => void): void {
    this.#check = check
    this.#nextCheckAt = this.workDone + uncheckedWork
  }

  /**
   * Accounts for work, in loop iterations, and runs the interrupt check if it is due. Host functions call it for their
   * own work.
   */
  addWork(iterations: number): void {
    this.workDone += iterations
    if (this.workDone < this.#nextCheckAt) return
    this.#nextCheckAt = this.workDone + workPerCheck
    this.#check()
  }

  // Direct access to the stack in Lua's memory

  #int32At(address: number): number {
    return this.view.getInt32(address, true)
  }

  /** Returns the address of a stack slot. The pseudo-indexes `registryIndex` and `globalsIndex` are not supported. */
  #slot(index: number): number {
    if (index > 0) return this.#int32At(this.state + stateLayout.base) + (index - 1) * valueLayout.bytes
    return this.#end() + index * valueLayout.bytes
  }

  #end(): number {
    return this.view.getInt32(this.state + stateLayout.top, true)
  }

  #setEnd(address: number): void {
    this.view.setInt32(this.state + stateLayout.top, address, true)
  }

  /** Returns the type of the value in a slot, or -1 if the slot is above the top of the stack. */
  #typeAt(slot: number): number {
    return slot < this.#end() ? this.#int32At(slot + valueLayout.type) : -1
  }

  /** Pushes a slot of the given type, and returns its address so that the caller can write the value. */
  #pushSlot(type: number): number {
    const slot = this.#end()
    this.view.setInt32(slot + valueLayout.type, type, true)
    this.#setEnd(slot + valueLayout.bytes)
    return slot
  }

  #copyValue(from: number, to: number): void {
    const { view } = this
    view.setInt32(to, view.getInt32(from, true), true)
    view.setInt32(to + 4, view.getInt32(from + 4, true), true)
    view.setInt32(to + valueLayout.type, view.getInt32(from + valueLayout.type, true), true)
  }

  /** Returns the address of a table element, or 0 if `position` is outside the table's array part. */
  #elementAt(table: number, position: number): number {
    if (position < 1 || position > this.#int32At(table + tableLayout.elementCount)) return 0
    return this.#int32At(table + tableLayout.elements) + (position - 1) * valueLayout.bytes
  }

  // Methods that inspect the Lua stack and read its values

  get top(): number {
    return ((this.#end() - this.#slot(1)) / valueLayout.bytes) | 0
  }

  set top(count: number) {
    const end = this.#slot(count + 1)
    while (this.#end() < end) this.#pushSlot(luaType.nil)
    this.#setEnd(end)
  }

  type(index: number): number {
    return this.#typeAt(this.#slot(index))
  }

  /** Returns the address of the table at `index`, or 0 if the value is not a table. */
  tableAddress(index: number): number {
    const slot = this.#slot(index)
    return this.#typeAt(slot) === luaType.table ? this.#int32At(slot) : 0
  }

  /** Whether the argument at `index` is nil or missing. */
  isAbsent(index: number): boolean {
    return this.type(index) <= luaType.nil
  }

  boolean(index: number): boolean {
    const type = this.type(index)
    return type === luaType.boolean ? this.#int32At(this.#slot(index)) !== 0 : type > luaType.nil
  }

  number(index: number): number {
    const slot = this.#slot(index)
    const type = this.#typeAt(slot)
    if (type === luaType.number) return this.view.getFloat64(slot, true)
    return type === luaType.string ? this.c.lua_tonumber(this.state, index) : 0
  }

  /**
   * Returns the address of a string's bytes in `memory`, and sets `stringLength`. A number is first converted to a
   * string. Returns 0 for any other value.
   */
  stringStart(index: number): number {
    const slot = this.#slot(index)
    if (this.#typeAt(slot) !== luaType.string)
      return this.c.lua_tolstring(this.state, index, 0) && this.stringStart(index)
    const string = this.#int32At(slot)
    this.stringLength = this.#int32At(string + stringLayout.length)
    return string + stringLayout.bytes
  }

  /** Like `stringStart`, but raises a Lua argument error if the value is neither a string nor a number. */
  stringArgument(index: number): number {
    return this.stringStart(index) || this.c.luaL_checklstring(this.state, index, 0)
  }

  /** Returns a string or number as text, or `undefined` for any other value. */
  text(index: number): string | undefined {
    const start = this.stringStart(index)
    if (start === 0) return undefined
    this.addWork(50 + this.stringLength)
    return this.memory.toString('latin1', start, start + this.stringLength)
  }

  textArgument(index: number): string {
    this.stringArgument(index)
    return this.text(index)!
  }

  numberArgument(index: number): number {
    return this.type(index) === luaType.number ? this.number(index) : this.c.luaL_checknumber(this.state, index)
  }

  integerArgument(index: number, ifAbsent?: number): number {
    return ifAbsent !== undefined && this.isAbsent(index) ? ifAbsent : Math.trunc(this.numberArgument(index))
  }

  // Methods that push values onto the Lua stack, or pop them

  pop(count = 1): void {
    this.#setEnd(this.#end() - count * valueLayout.bytes)
  }

  /** Ensures that the stack has room for five more values, or raises a stack overflow error. */
  growStack(): void {
    this.addWork(20)
    const limit = this.#int32At(this.#int32At(this.state + stateLayout.call) + callLayout.limit)
    if (this.#end() + 5 * valueLayout.bytes > limit && this.c.lua_checkstack(this.state, 5) === 0)
      this.fail('stack overflow')
  }

  /**
   * Pushes a value: `undefined` as nil, and `null` as `cjson.null`. Returns 1, so that a `LuaFunction` can end with
   * `return lua.push(result)`.
   */
  push(value: string | number | boolean | null | undefined): 1 {
    if (typeof value === 'number') this.pushNumber(value)
    else if (typeof value === 'string') this.#pushText(value)
    else if (value === undefined) this.#pushSlot(luaType.nil)
    else this.view.setInt32(this.#pushSlot(value === null ? luaType.null : luaType.boolean), value ? 1 : 0, true)
    return 1
  }

  pushNumber(value: number): void {
    this.view.setFloat64(this.#pushSlot(luaType.number), value, true)
  }

  #pushText(text: string): void {
    const { length } = text
    const at = this.#allocate(length)
    writeText(text, this.memory, at)
    this.#pushAndFree(at, length)
  }

  /** Replaces the stack value at `index`. */
  replace(index: number, value: string | number): void {
    this.push(value)
    this.c.lua_replace(this.state, index)
  }

  /**
   * Pushes `bytes[start, end)` as a string. A caller that often copies from the same `bytes` buffer should pass its own
   * `copier`, which is faster than the shared default.
   */
  pushBytes(bytes: Buffer, start: number, end: number, copier: SliceCopier = this.#copier): void {
    const at = this.#allocate(end - start)
    copier.copy(bytes, start, end, this.memory, this.view, at)
    this.#pushAndFree(at, end - start)
  }

  #allocate(length: number): number {
    return length <= scratchBytes ? this.scratch : this.c.malloc(length)
  }

  #pushAndFree(at: number, length: number): void {
    this.pushSlice(at, length)
    if (at !== this.scratch) this.c.free(at)
  }

  /**
   * Pushes a range of `memory` as a string. If the range lies within a Lua string, that string must be on the stack, so
   * that it is not collected.
   */
  pushSlice(at: number, length: number): void {
    this.c.lua_pushlstring(this.state, at, length)
  }

  pushCopy(index: number): void {
    this.c.lua_pushvalue(this.state, index)
  }

  pushFunction(run: LuaFunction): void {
    const f = (state: number) => {
      this.state = state
      this.addWork(50)
      return run(this)
    }
    const table = this.c.__indirect_function_table
    const pointer = table.grow(1)
    this.#functions.set(pointer, run)
    table.set(pointer, (new WebAssembly.Instance(modules!.adapter, { e: { f } }).exports as { f: CFunction }).f)
    this.c.lua_pushcclosure(this.state, pointer, 0)
  }

  /** Compiles `source` and pushes the resulting function. On a syntax error, pushes the message and returns false. */
  compile(source: string, name: string): boolean {
    // Never load precompiled bytecode, which Lua does not verify. It begins with ESC, so prepend a space to force
    // parsing as source.
    if (source.startsWith('\x1b')) return this.compile(` ${source}`, name)
    const { c, state } = this
    this.push(source)
    this.push(name)
    const status = c.luaL_loadbuffer(state, this.stringStart(-2), source.length, this.stringStart(-1))
    c.lua_replace(state, -3)
    this.pop()
    return status === 0
  }

  /** Pops a value and stores it permanently in the registry. Returns a reference for `pushRef`. */
  ref(): number {
    return this.c.luaL_ref(this.state, registryIndex)
  }

  pushRef(reference: number): void {
    this.c.lua_rawgeti(this.state, registryIndex, reference)
  }

  // Methods that create, read and write tables, bypassing metamethods

  pushTable(elements = 0, pairs = 0): void {
    this.c.lua_createtable(this.state, elements, pairs)
  }

  /**
   * Pushes a table for a list of `count` values, and fills in the first values from `source`. Returns how many values
   * it has read.
   *
   * The table gets the same capacity as in Redis, where it grows one element at a time. This matters because, once a
   * table contains nil, the result of Lua's `#` operator depends on the capacity.
   */
  beginList(count: number, source: ValueSource): number {
    // Reserve a stack slot for the table with a placeholder. Each nested list takes another slot, so Lua's stack limit
    // also bounds the nesting depth.
    this.push(undefined)
    const gatheredMax = Math.min(count, gatheredTopMax - this.top)
    let gathered = 0
    let hasNil = false
    while (gathered < gatheredMax && !hasNil) {
      this.growStack()
      source.pushValue()
      hasNil = this.type(-1) === luaType.nil
      if (hasNil) this.pop()
      else gathered++
    }
    this.#gather(gathered)
    if (!hasNil) return gathered
    this.push(undefined)
    this.setElement(gathered + 1)
    return gathered + 1
  }

  /** Pops `count` values into a new table, which replaces the placeholder below them. */
  #gather(count: number): void {
    this.pushTable(count === 0 ? 0 : 1 << (32 - Math.clz32(count - 1)))
    const elements = this.#int32At(this.tableAddress(-1) + tableLayout.elements)
    const first = this.#slot(-count - 1)
    for (let i = 0; i < count; i++) this.#copyValue(first + i * valueLayout.bytes, elements + i * valueLayout.bytes)
    this.#copyValue(this.#slot(-1), first - valueLayout.bytes)
    this.pop(count + 1)
  }

  pushElement(table: number, position: number): void {
    const element = this.#elementAt(this.tableAddress(table), position)
    if (element === 0) this.c.lua_rawgeti(this.state, table, position)
    else this.#copyValue(element, this.#pushSlot(luaType.nil))
  }

  /** Pops a value, and stores it at `position` in the table below it on the stack. */
  setElement(position: number): void {
    const table = this.tableAddress(-2)
    const element = this.#elementAt(table, position)
    if (element === 0 || (this.view.getUint8(table + tableLayout.marked) & blackBit) !== 0)
      this.c.lua_rawseti(this.state, -2, position)
    else {
      this.pop()
      this.#copyValue(this.#end(), element)
    }
  }

  /** Returns false if the table at the top of the stack has an empty hash part, and therefore only array elements. */
  mayHaveFields(): boolean {
    const table = this.tableAddress(-1)
    if (this.view.getUint8(table + tableLayout.pairCountLog) > 0) return true
    return this.#int32At(this.#int32At(table + tableLayout.pairs) + valueLayout.type) !== luaType.nil
  }

  /** Pops a key and a value, and stores them in the table below them on the stack. */
  setPair(): void {
    this.c.lua_rawset(this.state, -3)
  }

  /**
   * Addresses of the strings that `pushName` has pinned in the registry. They stay valid because Lua never moves
   * objects.
   */
  readonly #names = new Map<string, number>()

  /** Pushes a string faster than `push`, by caching it permanently. The text must therefore not come from scripts. */
  pushName(name: string): void {
    let address = this.#names.get(name)
    if (address === undefined) {
      this.push(name)
      address = this.#int32At(this.#slot(-1))
      this.ref()
      this.#names.set(name, address)
    }
    this.view.setInt32(this.#pushSlot(luaType.string), address, true)
  }

  /**
   * Pushes the field `name` of the table at the top of the stack, if the field has the given type. Returns whether it
   * was pushed.
   */
  pushField(name: string, type: number): boolean {
    this.pushName(name)
    this.c.lua_rawget(this.state, -2)
    if (this.type(-1) === type) return true
    this.pop()
    return false
  }

  /** Pops a value, and stores it as the field `name` of the table below it on the stack. */
  setField(name: string): void {
    this.pushName(name)
    this.c.lua_insert(this.state, -2)
    this.setPair()
  }

  /** Stores each entry of `library` as a field of the table at the top of the stack. */
  setFields(library: Library): void {
    for (const [name, value] of Object.entries(library)) {
      if (typeof value === 'function') this.pushFunction(value)
      else this.push(value)
      this.setField(name)
    }
  }

  /**
   * Wraps the C or host function `name` in the table at the top of the stack. `run` may change the arguments before it
   * calls `original`.
   */
  wrap(name: string, run: (original: () => number) => number): void {
    this.pushField(name, luaType.function)
    const pointer = this.c.lua_tocfunction(this.state, -1)
    const hostFunction = this.#functions.get(pointer)
    const inner = this.c.__indirect_function_table.get(pointer)
    const original = hostFunction === undefined ? () => inner(this.state) : () => hostFunction(this)
    this.pop()
    this.setFields({ [name]: () => run(original) })
  }

  /**
   * Calls `visit` for each pair of the table at the top of the stack, with the key at index -2 and the value at -1.
   * Returns the number of pairs.
   */
  forEachPair(visit?: (position: number) => void): number {
    let count = 0
    for (this.push(undefined); this.c.lua_next(this.state, -2) !== 0; this.pop()) {
      this.addWork(10)
      visit?.(count)
      count++
    }
    return count
  }

  /**
   * Returns the pair count and the highest key of the table at the top of the stack. `highest` is NaN if any key is not
   * a positive integer.
   */
  measureTable(): { count: number; highest: number } {
    let highest = 0
    const count = this.forEachPair(() => {
      const key = this.type(-2) === luaType.number ? this.number(-2) : 0
      highest = Math.max(highest, Number.isInteger(key) && key >= 1 ? key : Number.NaN)
    })
    return { count, highest }
  }

  // Methods that raise Lua errors, which scripts can catch with `pcall`

  /** Raises the value at the top of the stack as a Lua error. */
  raise(): never {
    return this.c.lua_error(this.state) as never
  }

  /** Raises a Lua error with `message`, prefixed with the calling script's source position. */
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
