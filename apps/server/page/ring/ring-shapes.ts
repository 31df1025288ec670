// Geometry of the ring picture, whose centre is at (0, 0). An angle is a fraction of a full turn, clockwise from the
// top.

type Point = [x: number, y: number]

/**
 * Number of concentric circles of dots in the ring picture, one dot per partition. Partitions are laid out clockwise,
 * in radial rows of this many dots.
 */
const tracks = 8
const trackWidth = 9.2
const outerRadius = 228
const nodesRadius = 88

function pointAt(fraction: number, radius: number): Point {
  const angle = 2 * Math.PI * fraction
  return [Number((radius * Math.sin(angle)).toFixed(1)), Number((-radius * Math.cos(angle)).toFixed(1))]
}

export function partitionPoint(partition: number, partitions: number): Point {
  const track = partition % tracks
  return pointAt((partition - track) / partitions, outerRadius - track * trackWidth)
}

/** Returns an SVG path with a dot for each partition whose replica list passes `test`. */
export const dotsPath = (replicas: number[][], test: (replicas: number[]) => boolean): string =>
  replicas.map((each, partition) => (test(each) ? `M${partitionPoint(partition, replicas.length)}h0` : '')).join('')

export const ticksPath = (fractions: number[] = []): string =>
  fractions.map((fraction) => `M${pointAt(fraction, outerRadius + 12)}L${pointAt(fraction, outerRadius + 18)}`).join('')

/** Returns the SVG transform that places and scales a node's circle, of radius 40, inside the ring. */
export function nodeTransform(index: number, count: number): string {
  if (count === 1) return 'scale(1.7)'
  const radius = nodesRadius + Math.min(32, 4 * Math.max(0, count - 4))
  const scale = Math.min(1.35, (radius * Math.sin(Math.PI / count)) / 46, (150 - radius) / 40)
  return `translate(${pointAt(index / count, radius)}) scale(${scale})`
}
