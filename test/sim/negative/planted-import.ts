/** For `--import`: plants the bug that the variable PLANT names in a process that runs a test file. */
import { plant } from './plant.ts'
import { plants } from './plants/index.ts'

const bug = plants.find(({ name }) => name === process.env.PLANT)
if (bug !== undefined) plant(bug)
