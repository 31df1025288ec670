// The picture has its center at 0, 0. A place is a part of a full turn, clockwise from the top.

type Point = [x: number, y: number]

/** Partitions follow each other clockwise, in rows of so many. */
const lanes = 8
const laneWidth = 9.2
const outerRadius = 228
const nodesRadius = 88

function pointAt(place: number, radius: number): Point {
  const angle = 2 * Math.PI * place
  return [Number((radius * Math.sin(angle)).toFixed(1)), Number((-radius * Math.cos(angle)).toFixed(1))]
}

export function partitionPoint(partition: number, partitions: number): Point {
  const lane = partition % lanes
  return pointAt((partition - lane) / partitions, outerRadius - lane * laneWidth)
}

/** A dot for each partition whose owners pass the test. */
export const dotsPath = (owners: number[][], test: (owners: number[]) => boolean): string =>
  owners.map((each, partition) => (test(each) ? `M${partitionPoint(partition, owners.length)}h0` : '')).join('')

export const ticksPath = (places: number[] = []): string =>
  places.map((place) => `M${pointAt(place, outerRadius + 12)}L${pointAt(place, outerRadius + 18)}`).join('')

/** Puts a circle with the radius 40 inside the ring. */
export function nodeTransform(index: number, count: number): string {
  if (count === 1) return 'scale(1.7)'
  const radius = nodesRadius + Math.min(32, 4 * Math.max(0, count - 4))
  const scale = Math.min(1.35, (radius * Math.sin(Math.PI / count)) / 46, (150 - radius) / 40)
  return `translate(${pointAt(index / count, radius)}) scale(${scale})`
}
