import { inFile } from './strong-bugs.js'

/** Deliberate bugs in the handling of lost zones and broken links. The simulator must find each. */
export const zoneBugs = {
  'the voters are not spread over zones': inFile('voter-policy.js')('inZone(each) < perZone', 'true'),
  'status counts the nodes of a zone as one': inFile('cluster-overview.js')('tolerated.zones', 'tolerated.nodes'),
  'a relay is only asked, and never used': inFile('relay.js')('number > link.lastOutbound', 'false'),
}
