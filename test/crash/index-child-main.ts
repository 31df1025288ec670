// `node index-child-main.js DIRECTORY [bug]`: writes records, and builds an index again and again, until it is killed.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { DerivedWrites } from '@caskade/engine'
import { open } from 'caskade'

const definition = { prefix: 'r:', paths: ['n'] }
const below = (bound: number) => Math.floor(Math.random() * bound)
const anyKey = () => `r:${below(20_000)}`
const anyValue = () => ({ n: [below(100), `${below(100)}`] })

if (process.argv[3] === 'bug') DerivedWrites.prototype.put = () => {}

const db = await open(process.argv[2]!, { memtableBytes: 1 << 20 })
await db.createIndex('lasting', definition)

async function write(): Promise<never> {
  for (let i = 0; ; i++) {
    if (i % 500 === 499) await db.clear({ prefix: `r:${100 + below(100)}` })
    else if (i % 5 === 0)
      await db.batch([
        { type: 'del', key: anyKey() },
        { type: 'put', key: anyKey(), value: anyValue() },
      ])
    else await db.put(anyKey(), anyValue())
    if (i === 2000) console.log('has written')
    if (i % 50 === 0) await nextTurn()
  }
}

void write()
for (;;) {
  await db.createIndex('rebuilt', definition)
  await db.dropIndex('rebuilt')
}
