import { digitsOf, writeDigits } from '../../decimal-digits.js'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import { type Library, type Lua, luaType, workPerCheck } from '../../lua/lua.js'
import { findCommand } from '../command.js'
import { doubleText } from '../double-text.js'
import { redisVersion } from '../redis-version.js'
import { lineOf, pushFieldTable, ReplyReader, withoutLineEnds } from './lua-replies.js'
import { sha1Of } from './script-cache.js'
import type { ScriptClient } from './script-client.js'

const logLevels = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 }
/**
 * The interpreter checks a script's time limit every `workPerCheck` loop iterations. A Redis command that the script
 * calls counts as `commandWork` iterations, plus `workPerCommandMs` for each millisecond that it takes. One command
 * counts as at most `workPerCheck`.
 */
const commandWork = 200
const workPerCommandMs = workPerCheck / 2
/**
 * Before timing a script's next command, the clock is read again only if the interpreter has run more than this many
 * loop iterations since the previous command. Fewer take only microseconds, which count as the next command's time.
 */
const untimedWork = 2000
/**
 * Integers among the first `integerSlots` arguments of `redis.call` are formatted into a preallocated buffer, which
 * avoids allocating a Lua string for each.
 */
const integerSlots = 64
const integerBytes = 17
const loggedBytesMax = 1024
const notOneString = 'ERR wrong number or type of arguments'

function raise(lua: Lua, message: string): never {
  pushFieldTable(lua, 'err', `ERR ${message}`)
  return lua.raise()
}

/**
 * Points `args` at the arguments on the Lua stack, without copying them. Returns an error message if they are invalid.
 */
function readArguments(lua: Lua, args: CommandArguments, integerBuffer: number): string | undefined {
  const { top } = lua
  if (top === 0) return 'Please specify at least one argument for this redis lib call'
  args.count = 0
  for (let index = 1; index <= top; index++) {
    if (lua.type(index) === luaType.number) {
      // Adding 0 turns -0 into 0.
      const value = lua.number(index) + 0
      if (index <= integerSlots && Number.isSafeInteger(value)) {
        const end = integerBuffer + index * integerBytes
        let start = end - digitsOf(Math.abs(value))
        writeDigits(lua.memory, start, end, Math.abs(value))
        if (value < 0) lua.memory[--start] = 0x2d
        args.add(start, end)
        continue
      }
      // Format the number here, because Lua's own conversion keeps only 14 digits.
      lua.replace(index, doubleText(value))
    }
    const start = lua.stringStart(index)
    if (start === 0) return 'Lua redis lib command arguments must be strings or integers'
    args.add(start, start + lua.stringLength)
  }
  args.bytes = lua.memory
  return undefined
}

const hasOneString = (lua: Lua) => lua.top === 1 && lua.type(1) === luaType.string

/** Builds the `redis` table that scripts use. */
export function redisLibrary(lua: Lua, client: ScriptClient): Library {
  const { node, out } = client
  const args = new CommandArguments()
  const integerBuffer = lua.c.malloc(integerSlots * integerBytes)
  const replies = new ReplyReader(lua, out)
  let workAtClockRead = 0

  /** Runs the command on the Lua stack and pushes its reply. Returns false if the reply is an error. */
  const call = (): boolean => {
    const problem = readArguments(lua, args, integerBuffer)
    if (problem !== undefined) {
      pushFieldTable(lua, 'err', `ERR ${problem}`)
      return false
    }
    lua.addWork(args.count)
    if (lua.workDone - workAtClockRead > untimedWork) node.lastMonotonicMs = node.monotonic()
    const started = node.lastMonotonicMs
    client.call(args)
    // Most commands store their end time in `lastMonotonicMs`. Rejected commands do not, nor do key scans that run on a
    // partition leader, so read the clock here.
    if (node.lastMonotonicMs === started) node.lastMonotonicMs = node.monotonic()
    // The interpreter checks the script's time limit after a fixed number of loop iterations, so count the command's
    // duration as iterations. Cap that number, because the command may only seem slow if the process was paused. A few
    // such pauses must not cause a short script to be interrupted.
    lua.addWork(Math.min(commandWork + workPerCommandMs * (node.lastMonotonicMs - started), workPerCheck) | 0)
    workAtClockRead = lua.workDone
    lua.top = 0
    return replies.push()
  }

  return {
    call: () => (call() ? 1 : lua.raise()),
    pcall() {
      call()
      return 1
    },
    status_reply: () =>
      hasOneString(lua) ? pushFieldTable(lua, 'ok', lua.text(1)!) : pushFieldTable(lua, 'err', notOneString),
    error_reply() {
      const text = hasOneString(lua) ? lineOf(lua).replace(/^-/, '') : notOneString
      const blank = text.indexOf(' ')
      return pushFieldTable(
        lua,
        'err',
        `${blank < 0 ? 'ERR' : text.slice(0, blank)} ${withoutLineEnds(text.slice(blank + 1))}`,
      )
    },
    sha1hex: () => (lua.top === 1 ? lua.push(sha1Of(lua.text(1) ?? '')) : raise(lua, 'wrong number of arguments')),
    setresp() {
      if (lua.top !== 1) raise(lua, 'redis.setresp() requires one argument.')
      const protocol = Math.trunc(lua.number(1))
      out.protocol = protocol === 2 || protocol === 3 ? protocol : raise(lua, 'RESP version must be 2 or 3.')
      return 0
    },
    ...logLevels,
    log() {
      if (lua.top < 2) raise(lua, 'redis.log() requires two arguments or more.')
      if (!lua.c.lua_isnumber(lua.state, 1)) raise(lua, 'First argument must be a number (log level).')
      const level = Math.trunc(lua.number(1))
      if (!Object.values(logLevels).includes(level)) raise(lua, 'Invalid debug level.')
      if (level < logLevels.LOG_NOTICE) return 0
      let all = ''
      for (let index = 2; index <= lua.top && all.length < loggedBytesMax; index++) all += ` ${lua.text(index) ?? ''}`
      const text = Buffer.from(all.slice(1, loggedBytesMax), 'latin1').toString()
      node.log('script-logged', { isWarning: level === logLevels.LOG_WARNING, text })
      return 0
    },
    acl_check_cmd() {
      const problem = readArguments(lua, args, integerBuffer)
      if (problem !== undefined) raise(lua, problem)
      const command = findCommand(node, args) ?? raise(lua, 'Invalid command passed to redis.acl_check_cmd()')
      return lua.push(client.mayRun(command, args))
    },
    // All writes are replicated, whatever a script asks for.
    replicate_commands: () => lua.push(true),
    ...{ REPL_NONE: 0, REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3 },
    set_repl() {
      if (lua.top !== 1) raise(lua, 'redis.set_repl() requires one argument.')
      if ((lua.number(1) & ~3) === 0) return 0
      return raise(lua, 'Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.')
    },
    // These debugger functions do nothing, as in Redis outside its debugger.
    breakpoint: () => lua.push(false),
    debug: () => 0,
    REDIS_VERSION: redisVersion,
    REDIS_VERSION_NUM: redisVersion.split('.').reduce((number, part) => 256 * number + Number(part), 0),
  }
}
