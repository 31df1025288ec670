// For `node --import`: puts the deliberate bug of the variable CHAOS_BUG into the code while it is loaded.
import { register } from 'node:module'

const { file, text, instead } = JSON.parse(process.env.CHAOS_BUG!)
register(new URL('testing/bug-hooks.js', import.meta.resolve('@caskade/server')), { data: [file, text, instead] })
