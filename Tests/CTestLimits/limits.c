#include "CTestLimits.h"

#ifdef __APPLE__
#include "CRaftPlatform.h"

__attribute__((constructor)) static void raise_limits(void) { raft_raise_descriptor_limit(); }
#endif
