/** The SQL scripts under each knob configuration. */
import { scripts, testMatrix } from './matrix.ts'
import { script } from './suites.ts'

testMatrix(script, 'standalone', scripts, { defaults: 0, general: 16, tiny: 9, draw: 16 })
testMatrix(script, 'gateway', scripts, { defaults: 0, general: 60, tiny: 30, draw: 60 })
