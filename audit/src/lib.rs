//! The sovereignty audit: turns the evidence in a home into findings.
