// Module hooks of Node that put a deliberate bug into compiled code while it is loaded.
import type { InitializeHook, LoadHook, ResolveHook } from 'node:module'

/** In the module whose path ends with `file`, `instead` stands for `text`. */
export type DeliberateBug = readonly [file: string, text: string, instead: string]

let bug: DeliberateBug

export const initialize: InitializeHook<DeliberateBug> = (data) => {
  bug = data
}

/** The command `caskade` loads the compiled modules in place of its bundle, in which `load` would find no file. */
export const resolve: ResolveHook = (specifier, context, next) =>
  next(specifier, { ...context, conditions: [...context.conditions, 'caskade-unbundled'] })

export const load: LoadHook = async (url, context, next) => {
  const [file, text, instead] = bug
  const loaded = await next(url, context)
  if (!url.endsWith(`/${file}`)) return loaded
  const parts = String(loaded.source).split(text)
  if (parts.length !== 2) throw new Error(`${file} has ${parts.length - 1} times: ${text}`)
  return { ...loaded, source: parts.join(instead) }
}
