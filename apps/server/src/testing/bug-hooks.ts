// Module hooks of Node that put a deliberate bug into compiled code while it is loaded.
import type { InitializeHook, LoadHook } from 'node:module'

/** In the module whose path ends with `file`, `instead` stands for `text`. */
export type DeliberateBug = readonly [file: string, text: string, instead: string]

let bug: DeliberateBug

export const initialize: InitializeHook<DeliberateBug> = (data) => {
  bug = data
}

export const load: LoadHook = async (url, context, next) => {
  const [file, text, instead] = bug
  const loaded = await next(url, context)
  if (!url.endsWith(`/${file}`)) return loaded
  const parts = String(loaded.source).split(text)
  if (parts.length !== 2) throw new Error(`${file} has ${parts.length - 1} times: ${text}`)
  return { ...loaded, source: parts.join(instead) }
}
