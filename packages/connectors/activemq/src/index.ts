import { activeMqSink } from './sink.ts'
import { activeMqSource } from './source.ts'

export const connectors = [activeMqSource, activeMqSink]
