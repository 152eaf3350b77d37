import { fileSink } from './sink.ts'
import { fileSource } from './source.ts'

export const connectors = [fileSource, fileSink]
