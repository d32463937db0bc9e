/* What simulated schedulers write into their snapshots. With the real values, each commit would run a seed in a way of
 * its own. */
#ifndef AURORA_TEST_SIM_LIB_BUILD_INFO_H
#define AURORA_TEST_SIM_LIB_BUILD_INFO_H

#define BUILD_DATE "2020-01-01"
#define BUILD_REVISION "simulation"
#define BUILD_TAG ""
#define BUILD_TIME "00:00:00"

#endif
