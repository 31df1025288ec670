/** Hash table that finds a command by the raw bytes of its name, ignoring case. */
export class CommandIndex<Named extends { readonly name: string }> {
  readonly all: readonly Named[]
  readonly #cells: (Named | undefined)[]
  readonly #lowerCase: Uint8Array

  constructor(commands: readonly Named[], lowerCase: Uint8Array) {
    this.all = commands
    this.#lowerCase = lowerCase
    let size = 16
    while (size < 4 * commands.length) size *= 2
    this.#cells = new Array(size).fill(undefined)
    for (const command of commands) {
      const name = Buffer.from(command.name, 'latin1')
      let cell = this.#hash(name, 0, name.length)
      while (this.#cells[cell] !== undefined) cell = (cell + 1) & (size - 1)
      this.#cells[cell] = command
    }
  }

  #hash(bytes: Uint8Array, start: number, end: number): number {
    let hash = end - start
    for (let i = start; i < end; i++) hash = (Math.imul(hash, 31) + (bytes[i]! | 32)) | 0
    return (hash ^ (hash >>> 9)) & (this.#cells.length - 1)
  }

  find(bytes: Uint8Array, start: number, end: number): Named | undefined {
    const length = end - start
    // No command name is longer than 32 bytes.
    if (length > 32) return undefined
    for (let cell = this.#hash(bytes, start, end); ; cell = (cell + 1) & (this.#cells.length - 1)) {
      const command = this.#cells[cell]
      if (command === undefined) return undefined
      const { name } = command
      if (name.length !== length) continue
      let i = 0
      while (i < length && this.#lowerCase[bytes[start + i]!] === name.charCodeAt(i)) i++
      if (i === length) return command
    }
  }

  findText(name: string): Named | undefined {
    const bytes = Buffer.from(name, 'latin1')
    return this.find(bytes, 0, bytes.length)
  }
}
