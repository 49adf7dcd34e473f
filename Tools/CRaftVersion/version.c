#include "CRaftVersion.h"

// Package.swift defines this for one C file, so that a new version recompiles nothing else.
#ifndef RAFT_BUILD_VERSION
#define RAFT_BUILD_VERSION ""
#endif

const char *raft_build_version(void) { return RAFT_BUILD_VERSION; }
