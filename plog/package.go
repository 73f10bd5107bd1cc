// This package is a part of the daemon and is not meant to be imported by other programs. Its exported names stay
// compatible all the same.
package plog
