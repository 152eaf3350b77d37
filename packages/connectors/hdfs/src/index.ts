import { hdfsSink } from './hdfs-sink.ts'

export const connectors = [hdfsSink] as const
