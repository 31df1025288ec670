// Guards CSV cells with a leading apostrophe, which keeps them text. Otherwise a spreadsheet evaluates =A1, turns 007
// into 7, and turns MARCH1 into a date.

/** First characters that require a guard, including the full-width forms of = + - and @. */
const activeStart = /^[\s'=+\-@＝＋－＠]/
const constant = /^(?:true|false|#[\w/]+[!?]?)\s*$/i
/** Integers that a spreadsheet displays and saves unchanged, so they need no guard. */
const shortInteger = /^(?:0|[1-9]\d{0,10})$/
const wordsOfNumbers =
  /(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{0,6}|[ap]m?\b|(?<=[\d.])(?:[et](?=[+\-\d])|z$)/gi

function looksLikeNumber(text: string): boolean {
  if (!/\p{Nd}/u.test(text) || /^[[{"]/.test(text) || shortInteger.test(text)) return false
  return !/\p{L}/u.test(text.length > 64 ? text : text.replace(wordsOfNumbers, ''))
}

const needsGuard = (text: string) => activeStart.test(text) || constant.test(text) || looksLikeNumber(text)

export const guarded = (text: string): string => (needsGuard(text) ? `'${text}` : text)

/**
 * Strips the guard apostrophe. Some spreadsheets drop it on saving, so an apostrophe before text that needs no guard is
 * kept as data.
 */
export const unguarded = (cell: string): string =>
  cell.startsWith("'") && needsGuard(cell.slice(1)) ? cell.slice(1) : cell

/** Appended to a cell's encoding name if `guardedInside` has added apostrophes to the cell. */
export const guardedSuffix = '-guarded'

/**
 * Guards the text after each semicolon, tab and line break inside a cell. A spreadsheet that splits at semicolons or
 * tabs ignores the quote after a comma, so it starts a new cell at these characters. It may drop quotes and spaces at
 * the start of that cell.
 */
export const guardedInside = (text: string): string =>
  text.replace(/(?<=[;\t\r\n])[^;\t\r\n]+/g, (part) => (needsGuard(part.replace(/^[\s"]+/, '')) ? `'${part}` : part))

export const unguardedInside = (cell: string): string => cell.replace(/(?<=[;\t\r\n])'/g, '')
