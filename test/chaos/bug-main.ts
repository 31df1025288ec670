// For `node --import`: puts the deliberate bug of the variable CHAOS_BUG into the code while it is loaded.
import { register } from 'node:module'

const bug = JSON.parse(process.env.CHAOS_BUG!)
// `also` lists further changes. Each needs its own instance of the hooks.
for (const [i, { file, text, instead }] of [bug, ...(bug.also ?? [])].entries())
  register(new URL(`testing/bug-hooks.js?${i}`, import.meta.resolve('@caskade/server')), {
    data: [file, text, instead],
  })
