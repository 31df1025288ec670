import type { Command } from './command.js'

const slotCount = 8192

/**
 * The commands that are in flight at other leaders, by id. Ids are sequential, so most commands get their own slot in a
 * fixed array, which avoids the constant allocation of a `Map`.
 */
export class SentCommands {
  size = 0
  readonly #slots = new Array<Command | undefined>(slotCount).fill(undefined)
  /** The in-flight commands whose element of the `#slots` array was occupied by another command, by id. */
  readonly #overflow = new Map<number, Command>()
  /** A lower bound on the deadlines of all commands in the table. */
  #deadlineMs = Number.POSITIVE_INFINITY

  add(command: Command): void {
    const slot = command.id & (slotCount - 1)
    if (this.#slots[slot] === undefined) this.#slots[slot] = command
    else this.#overflow.set(command.id, command)
    if (command.deadlineMs < this.#deadlineMs) this.#deadlineMs = command.deadlineMs
    this.size++
  }

  get(id: number): Command | undefined {
    const command = this.#slots[id & (slotCount - 1)]
    return command !== undefined && command.id === id ? command : this.#overflow.get(id)
  }

  /** Removes a command, which must be in the table. */
  delete(command: Command): void {
    const slot = command.id & (slotCount - 1)
    if (this.#slots[slot] === command) this.#slots[slot] = undefined
    else this.#overflow.delete(command.id)
    if (--this.size === 0) this.#deadlineMs = Number.POSITIVE_INFINITY
  }

  /** Returns all commands, oldest first. */
  all(): Command[] {
    if (this.size === 0) return []
    return [...this.#slots.filter((each) => each !== undefined), ...this.#overflow.values()].sort((a, b) => a.id - b.id)
  }

  /** Returns the commands whose deadlines have passed. The caller must delete them. */
  expired(nowMs: number): Command[] {
    if (nowMs < this.#deadlineMs) return []
    const all = this.all()
    this.#deadlineMs = Number.POSITIVE_INFINITY
    for (const { deadlineMs } of all) if (deadlineMs > nowMs) this.#deadlineMs = Math.min(this.#deadlineMs, deadlineMs)
    return all.filter(({ deadlineMs }) => deadlineMs <= nowMs)
  }
}
