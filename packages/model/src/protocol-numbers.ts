/** What the Kafka protocol has numbers for, in requests and answers alike. */

/** Whose settings there are. */
export const resourceTypes = {
  topic: 2,
  broker: 4,
  brokerLogger: 8,
  clientMetrics: 16,
  group: 32,
} as const

/** Where a setting was made. */
export const configSources = {
  dynamicTopic: 1,
  dynamicBroker: 2,
  dynamicAllBrokers: 3,
  staticBroker: 4,
  default: 5,
  dynamicGroup: 8,
} as const

/** How the level of a feature changes. A safe downgrade loses nothing; an unsafe one may. */
export const upgradeTypes = { upgrade: 1, 'safe-downgrade': 2, 'unsafe-downgrade': 3 } as const

/** The longest string of the Kafka protocol, whose older versions give the length as an int16. */
export const maxStringBytes = 0x7fff
