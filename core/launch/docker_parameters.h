/* -allowed_docker_parameters: which options of `docker run` a job may pass without -allow_docker_parameters.
 *
 * A parameter is *harmless* if it gives the container nothing of the host or of another role that its image could not
 * have taken. The list has entries of these forms, separated by commas:
 *
 *     harmless     all harmless parameters
 *     NAME         its harmless values, or any value if none is known to be harmless
 *     NAME=VALUE   that value, or any with NAME=*                                                                    */
#ifndef AURORA_CORE_LAUNCH_DOCKER_PARAMETERS_H
#define AURORA_CORE_LAUNCH_DOCKER_PARAMETERS_H

#include "core/base/str.h"

bool docker_parameter_is_harmless(struct str name, struct str value);
bool docker_parameter_is_allowed(struct str list, struct str name, struct str value);
/* Completes "must be ..." if the list allows the harmless values of this parameter. Otherwise NULL. */
const char *docker_parameter_rule(struct str list, struct str name);
/* The path at which the parameter mounts something; empty if it does not. */
struct str docker_parameter_target(struct str name, struct str value);
/* The rule that the list breaks, or NULL. */
const char *docker_parameters_flag_problem(struct str list);

#endif
