import type { Collection } from './collection.js'

/**
 * Maximum size of a collection's members as JSON, in bytes. Reading them blocks all other clients, so larger
 * collections are returned without members.
 */
export const membersBytesMax = 1 << 20

/** Whether the members may fit `membersBytesMax`, with 4 bytes for each: one character, two quotes and a comma. */
export const mayListMembers = ({ size }: Collection): boolean => 4 * size <= membersBytesMax
