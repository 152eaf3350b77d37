import { array, boolean, int8, int16, string, struct } from '@naru/protocol'
import { decideUpdateFeatures } from '../settings/features.ts'
import { defineCommand } from './command-definition.ts'

export const featureCommands = {
  updateFeatures: defineCommand({
    request: struct({
      updates: array(struct({ name: string, level: int16, upgradeType: int8 })),
      validateOnly: boolean,
    }),
    response: struct({}),
    isIdempotent: false,
    decide: decideUpdateFeatures,
  }),
}
