// For `node --import`: puts the deliberate bug of the variable CHAOS_BUG into the code while it is loaded.
import { register } from 'node:module'

const hooks = new URL('testing/bug-hooks.js', import.meta.resolve('@caskade/server'))
const { withoutInvariants } = await import(hooks.href)
const bug = JSON.parse(process.env.CHAOS_BUG!)
// `also` lists further changes. Each needs its own instance of the hooks.
const patches = [bug, ...(bug.also ?? [])].map(({ file, text, instead }) => [file, text, instead])
for (const [i, data] of [...patches, withoutInvariants].entries()) register(`${hooks}?${i}`, { data })
