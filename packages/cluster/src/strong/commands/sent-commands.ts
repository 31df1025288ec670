import type { Command } from './command.js'

const slotCount = 8192

/** The commands that are at other leaders, by id. Ids rise, so most have a slot of their own. A map would allocate all the time. */
export class SentCommands {
  size = 0
  readonly #slots = new Array<Command | undefined>(slotCount).fill(undefined)
  /** Their slots were in use. */
  readonly #overflow = new Map<number, Command>()
  /** No command has an earlier one. */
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

  /** It must be one of them. */
  delete(command: Command): void {
    const slot = command.id & (slotCount - 1)
    if (this.#slots[slot] === command) this.#slots[slot] = undefined
    else this.#overflow.delete(command.id)
    if (--this.size === 0) this.#deadlineMs = Number.POSITIVE_INFINITY
  }

  /** Oldest first. */
  all(): Command[] {
    if (this.size === 0) return []
    return [...this.#slots.filter((each) => each !== undefined), ...this.#overflow.values()].sort((a, b) => a.id - b.id)
  }

  /** Those whose deadlines have passed. The caller must delete them. */
  expired(nowMs: number): Command[] {
    if (nowMs < this.#deadlineMs) return []
    const all = this.all()
    this.#deadlineMs = Number.POSITIVE_INFINITY
    for (const { deadlineMs } of all) if (deadlineMs > nowMs) this.#deadlineMs = Math.min(this.#deadlineMs, deadlineMs)
    return all.filter(({ deadlineMs }) => deadlineMs <= nowMs)
  }
}
