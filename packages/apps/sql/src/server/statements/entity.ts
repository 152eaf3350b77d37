/** An element of a `/ksql` response, without the members that all have. */
export interface Entity {
  readonly '@type': string
  readonly [member: string]: unknown
}

export const warning = (message: string): Entity => ({ '@type': 'warning_entity', message })
