// libcurl, with typed forms of the variadic functions that Swift cannot call.
#pragma once

#if __has_include(<curl/curl.h>)
#include <curl/curl.h>
#else
#error "The headers of libcurl are not installed: on Debian and Ubuntu 'apt-get install libcurl4-openssl-dev'."
#endif

static inline CURLcode typed_curl_set_number(CURL *handle, CURLoption option, long value) {
  return curl_easy_setopt(handle, option, value);
}

// libcurl copies the text.
static inline CURLcode typed_curl_set_text(CURL *handle, CURLoption option, const char *value) {
  return curl_easy_setopt(handle, option, value);
}

// The pointer must stay valid until the transfer has ended.
static inline CURLcode typed_curl_set_pointer(CURL *handle, CURLoption option, const void *value) {
  return curl_easy_setopt(handle, option, value);
}

static inline CURLcode typed_curl_set_writer(CURL *handle, CURLoption option, curl_write_callback value) {
  return curl_easy_setopt(handle, option, value);
}

static inline CURLcode typed_curl_set_progress(CURL *handle, curl_xferinfo_callback value) {
  return curl_easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, value);
}

// The status of the last response, or 0 if none has arrived.
static inline long typed_curl_status(CURL *handle) {
  long status = 0;
  curl_easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
  return status;
}
