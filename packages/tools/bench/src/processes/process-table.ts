import * as procfs from './procfs.ts'
import * as ps from './ps.ts'

/** Linux containers often lack ps and lsof, and other systems lack /proc. */
export const { findListener, readProcessInfo } = process.platform === 'linux' ? procfs : ps
