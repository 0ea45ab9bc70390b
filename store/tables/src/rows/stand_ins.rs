//! Private characters that stand for the bytes which are not valid in the encoding of a database.

/// Code point that stands for the byte 0. Only bytes from 0x80 have stand-ins.
const STAND_INS: u32 = 0xF_DE00;

pub fn stand_in(byte: u8) -> char {
    char::from_u32(STAND_INS + u32::from(byte)).expect("the private area has this code point")
}

/// Returns the byte that a character stands for, if it is a stand-in.
pub fn byte_of(c: char) -> Option<u8> {
    let byte = u8::try_from(u32::from(c).checked_sub(STAND_INS)?).ok()?;
    (!byte.is_ascii()).then_some(byte)
}

pub fn has_stand_ins(text: &str) -> bool {
    !text.is_ascii() && text.chars().any(|c| byte_of(c).is_some())
}
