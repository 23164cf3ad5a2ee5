/** The SQL scripts under each knob configuration. */
import { scripts, testMatrix } from './matrix.ts'
import { script } from './suites.ts'

testMatrix(script, 'standalone', scripts, { defaults: 0, general: 8, tiny: 3, draw: 8 })
testMatrix(script, 'gateway', scripts, { defaults: 0, general: 30, tiny: 15, draw: 30 })
