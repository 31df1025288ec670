import { isDeepStrictEqual } from 'node:util'
import type { SeededRandom } from '@caskade/engine/testing'
import { Disagreement, expectSame, shown } from './contents.js'
import type { Deployment, Outcome } from './deployment.js'
import { applied, type Model, unexpired } from './model.js'
import { type Operation, OperationMaker, writerOf } from './operations.js'

/** Sends one operation at a time, and knows what its keys may hold. */
export class Writer {
  readonly #number: number
  readonly #maker: OperationMaker
  /** At the last comparison, and after each acknowledged operation since. */
  #states: Model[] = [new Map()]
  /** Its outcome is unknown, so the writer waits for the next comparison. */
  #open: Operation | undefined

  constructor(number: number, random: SeededRandom) {
    this.#number = number
    this.#maker = new OperationMaker(number, random)
  }

  get canWrite(): boolean {
    return this.#open === undefined
  }

  async write(deployment: Deployment): Promise<[Operation, Outcome]> {
    const before = unexpired(this.#states.at(-1)!)
    const operation = this.#maker.next(deployment.routes, before)
    const outcome = await deployment.run(operation)
    if (operation.isUndone && outcome === 'done') throw new Disagreement(`it was not refused: ${shown(operation)}`)
    if (outcome === 'done') this.#states.push(operation.writes.reduce(applied, before))
    if (outcome === 'unknown' && !operation.isUndone) this.#open = operation
    return [operation, outcome]
  }

  /** `mayLose`: the latest acknowledged operations may be missing. */
  compare(all: Model, mayLose: boolean): void {
    const found = this.#own(all)
    const last = unexpired(this.#states.at(-1)!)
    const after = this.#open?.writes.reduce(applied, last) ?? last
    const inPart = new Map([...last].filter(([key]) => after.has(key) || found.has(key)))
    const others = [this.#open?.route === 'range' ? inPart : after, ...(mayLose ? this.#states : [])]
    if (!others.some((state) => isDeepStrictEqual(state, found)))
      expectSame('the records differ from the acknowledged writes', found, last)
    this.goOnFrom(all)
  }

  goOnFrom(all: Model): void {
    this.#states = [this.#own(all)]
    this.#open = undefined
  }

  #own(all: Model): Model {
    return new Map([...all].filter(([key]) => writerOf(key) === this.#number))
  }
}
