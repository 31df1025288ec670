import { Machines } from '../chaos/machines.js'
import { NodeProcesses } from '../chaos/node-processes.js'
import { faults, masterOf, pausesAfter } from './failover.js'

// What failover-main.ts runs, if need be in namespaces.
const [plan, directory, isIsolated, isJson]: [string[], string, boolean, boolean] = JSON.parse(process.argv[2]!)

const machines = isIsolated ? await Machines.create(directory, 'shared') : undefined
const nodes = await NodeProcesses.start(directory, 3, machines)
await nodes.join()
for (const [i, fault] of plan.entries()) {
  const { begin, end } = faults[fault]!
  await nodes.balanced()
  const master = await masterOf(nodes)
  for (const [subject, pauseMs] of await pausesAfter(() => begin(master, machines!), master, nodes)) {
    const line = `${fault.padEnd(7)}${subject.padEnd(23)}${pauseMs} ms`
    console.log(isJson ? JSON.stringify({ bench: 'failover', fault, subject, pauseMs }) : line)
  }
  if (i + 1 < plan.length) await end(master, machines!)
}
await nodes.end()
process.exit(0)
