import { httpSink } from './sink.ts'
import { httpSource } from './source.ts'

export const connectors = [httpSource, httpSink]
