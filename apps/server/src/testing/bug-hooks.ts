// Node.js module hooks that inject a deliberate bug into compiled code as it is loaded.
import type { InitializeHook, LoadHook, ResolveHook } from 'node:module'

/** A patch that replaces `text` with `instead`, in the module whose path ends with `file`. */
export type DeliberateBug = readonly [file: string, text: string, instead: string]

/** A patch for tests of checkers, which must get to see a bug that an invariant would stop. */
export const withoutInvariants: DeliberateBug = ['dist/errors/invariant.js', 'if (!holds)', 'if (false)']

let bug: DeliberateBug

export const initialize: InitializeHook<DeliberateBug> = (data) => {
  bug = data
}

/**
 * Makes the `caskade` command load the individual compiled modules instead of the bundle, in which the `load` hook
 * could not find the file to patch.
 */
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
