// Guards CSV cells with a leading apostrophe, so that a spreadsheet treats them as text. Otherwise it evaluates =A1,
// turns 007 into 7, and turns MARCH1 into a date.

/**
 * Matches the first characters of a cell that needs a leading apostrophe to stay text in a spreadsheet, including the
 * full-width forms of = + - and @.
 */
const activeStart = /^[\s'=+\-@＝＋－＠]/
const constant = /^(?:true|false|#[\w/]+[!?]?)\s*$/i
/** Integers that a spreadsheet displays and saves unchanged, so they need no leading apostrophe. */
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
 * Strips the leading apostrophe that `guarded` adds to keep a spreadsheet from interpreting a cell. Some spreadsheets
 * drop that apostrophe on saving, so a leading one may instead be part of the data. It is therefore stripped only if
 * the rest of the cell needs one.
 */
export const unguarded = (cell: string): string =>
  cell.startsWith("'") && needsGuard(cell.slice(1)) ? cell.slice(1) : cell

/**
 * Appended to the encoding name in a CSV export (as in `text-guarded`) if apostrophes were inserted inside the cell to
 * keep spreadsheets from interpreting it. See `guardedInside`.
 */
export const guardedSuffix = '-guarded'

/**
 * Inserts an apostrophe after each semicolon, tab or line break in a cell, if a spreadsheet would misread the text that
 * follows. A spreadsheet whose delimiter is a semicolon or tab does not recognise the quoting of comma-separated cells,
 * so it starts a new cell at these characters. It may drop the new cell's leading quotes and spaces, so the check skips
 * those.
 */
export const guardedInside = (text: string): string =>
  text.replace(/(?<=[;\t\r\n])[^;\t\r\n]+/g, (part) => (needsGuard(part.replace(/^[\s"]+/, '')) ? `'${part}` : part))

export const unguardedInside = (cell: string): string => cell.replace(/(?<=[;\t\r\n])'/g, '')
